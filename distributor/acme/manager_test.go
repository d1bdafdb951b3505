package acme

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/letsencrypt/pebble/v2/ca"
	"github.com/letsencrypt/pebble/v2/db"
	"github.com/letsencrypt/pebble/v2/va"
	"github.com/letsencrypt/pebble/v2/wfe"
	"golang.org/x/crypto/acme"

	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/conf/distconf"
	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/nettest"
	"github.com/drover-lb/drover/internal/testutil/polltest"
)

func discardCertificates(map[string]*tls.Certificate) {}

// authority is pebble behind a filter.
type authority struct {
	*httptest.Server
	pebble http.Handler
	store  *db.MemoryStore
	keys   string // directory and ca, for a configuration
}

// startAuthority runs pebble, which validates challenges at a name server, or accepts all if that is "". filter may be nil, and reports
// whether it has responded itself.
func startAuthority(t *testing.T, nameServer string, filter func(http.ResponseWriter, *http.Request) bool) *authority {
	t.Setenv("PEBBLE_VA_NOSLEEP", "1")
	t.Setenv("PEBBLE_WFE_NONCEREJECT", "0")
	if nameServer == "" {
		t.Setenv("PEBBLE_VA_ALWAYS_VALID", "1")
	}
	logger, store := log.New(io.Discard, "", 0), db.NewMemoryStore()
	issuer := ca.New(logger, store, "", "ecdsa", 0, 1, map[string]ca.Profile{"default": {ValidityPeriod: 7_776_000}})
	front := wfe.New(logger, store, va.New(logger, 0, 0, false, nameServer, store), issuer, []string{"pebble.example"}, false, false, 1, 1)
	var requests sync.Mutex // pebble returns accounts while another request may be modifying them
	s := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Lock()
		defer requests.Unlock()
		if filter == nil || !filter(w, r) {
			front.Handler().ServeHTTP(w, r)
		}
	}))
	t.Cleanup(s.Close)
	path := filetest.Temp(t, "ca.pem", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw}))
	return &authority{s, front.Handler(), store, fmt.Sprintf("directory: %s%s, ca: %s", s.URL, wfe.DirectoryPath, path)}
}

func (a *authority) site(names string) string {
	return "listeners: [{address: 127.0.0.1, port: 443, protocol: https, acme: {names: [" + names + "], " + a.keys + "}}]\n" +
		"routes: [{answer: 204}]"
}

// manage runs a manager for a configuration until the test ends.
func manage(t *testing.T, text string) *Manager {
	m := New(Options{
		File: filepath.Join(t.TempDir(), "acme.json"), Use: discardCertificates, Respond: func([]Challenge) {},
		Covered: func(*distconf.Listener, string) bool { return false }, Log: slog.New(slog.NewTextHandler(t.Output(), nil)),
	})
	serve(t, m, text)
	var running sync.WaitGroup
	running.Go(func() { m.Run(t.Context()) })
	t.Cleanup(running.Wait)
	return m
}

func serve(t *testing.T, m *Manager, text string) {
	f, err := distconf.Parse("f", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	m.Serve(f)
}

// settled waits until each name has a certificate or an error, and no order is in progress.
func settled(t *testing.T, m *Manager) (list []admin.Order) {
	t.Helper()
	polltest.Until(t, "all orders have ended", func() bool {
		list = m.Status()
		for _, s := range list {
			if s.Ordering || s.Expires.IsZero() && (s.Error == "" || time.Until(s.Next) <= 0) {
				return false
			}
		}
		return true
	})
	return list
}

func TestDemandedWaitApplies(t *testing.T) {
	const wait = 5 * time.Hour
	date := time.Now().Add(wait).UTC().Format(http.TimeFormat)
	for _, x := range []struct {
		path, retryAfter string
		status           int
	}{
		{"/dir", "18000", 503}, {"/sign-me-up", date, 429}, {"/order-plz", "18000", 429}, {"/order-plz", date, 403}, {"/finalize", "18000", 503},
	} {
		t.Run(fmt.Sprint(x.path, x.status), func(t *testing.T) {
			var rejected atomic.Int32
			a := startAuthority(t, "", func(w http.ResponseWriter, r *http.Request) bool {
				if rejected.Load() < 0 || !strings.HasPrefix(r.URL.Path, x.path) {
					return false
				}
				rejected.Add(1)
				w.Header().Set("Retry-After", x.retryAfter)
				w.WriteHeader(x.status)
				return true
			})
			m := manage(t, a.site(testName))
			if s := settled(t, m)[0]; (time.Until(s.Next)-wait).Abs() > 10*time.Minute || rejected.Swap(-1) != 1 {
				t.Fatalf("got %+v, or the request was repeated", s)
			}
			if names, err := m.Retry("", false); len(names) > 0 || !errors.Is(err, ErrDemandedWait) {
				t.Errorf("a retry ignores the wait: %q, %v", names, err)
			}
			if x.path != "/dir" {
				return
			}
			if _, err := m.Retry(testName, true); err != nil || settled(t, m)[0].Expires.IsZero() {
				t.Errorf("after a forced retry: %v, %+v", err, m.Status())
			}
		})
	}
}

func TestRenewalInformation(t *testing.T) {
	var replaced atomic.Value
	var orders atomic.Int32
	a := startAuthority(t, "", func(w http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path == "/order-plz" {
			body, _ := io.ReadAll(r.Body)
			r.Body = io.NopCloser(bytes.NewReader(body))
			var jws struct{ Payload string }
			var order struct{ Replaces string }
			_ = json.Unmarshal(body, &jws)
			payload, _ := base64.RawURLEncoding.DecodeString(jws.Payload)
			_ = json.Unmarshal(payload, &order)
			orders.Add(1)
			replaced.Store(order.Replaces)
		}
		if !strings.Contains(r.URL.Path, "renewalInfo") {
			return false
		}
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, `{"suggestedWindow": {"start": "2020-01-01T00:00:00Z", "end": "2020-01-02T00:00:00Z"}}`) // for each one
		return true
	})
	m := manage(t, a.site(testName))
	id := a.URL + wfe.DirectoryPath + " " + testName
	current := func() *x509.Certificate {
		m.mu.Lock()
		defer m.mu.Unlock()
		return m.leaf(id, testName)
	}
	settled(t, m)
	first := current()
	m.update(id, func(e *Entry) { e.Retry = time.Time{} }) // skips the pause
	m.Changed()
	polltest.Until(t, "the certificate is replaced", func() bool { return !current().Equal(first) })
	if s := settled(t, m)[0]; replaced.Load() != certIDOf(first) || orders.Load() != 2 || time.Until(s.Next) < day {
		t.Errorf("%d orders, of which the last replaces %q; now %+v", orders.Load(), replaced.Load(), s)
	}
}

func TestDeactivatedAccountIsReplaced(t *testing.T) {
	a := startAuthority(t, "", nil)
	m := manage(t, a.site(testName))
	settled(t, m)
	directory := a.URL + wfe.DirectoryPath
	key, err := decodeKey(m.entry(accountID(&distconf.ACME{Directory: directory})).Key)
	if err != nil {
		t.Fatal(err)
	}
	if err := (&acme.Client{Key: key, DirectoryURL: directory, HTTPClient: a.Client()}).DeactivateReg(context.Background()); err != nil {
		t.Fatal(err)
	}
	serve(t, m, a.site(testName+", new.site.example"))
	for _, s := range settled(t, m) {
		if s.Expires.IsZero() {
			t.Errorf("got %+v", s)
		}
	}
}

func TestOrderSurvivesAFailedRequest(t *testing.T) {
	lose := func(a *authority, _ http.ResponseWriter, r *http.Request) {
		a.pebble.ServeHTTP(httptest.NewRecorder(), r)
		panic(http.ErrAbortHandler)
	}
	notFound := func(_ *authority, w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/problem+json")
		w.WriteHeader(http.StatusNotFound)
		_, _ = io.WriteString(w, `{"type": "urn:ietf:params:acme:error:malformed"}`)
	}
	for _, row := range []struct {
		name, path string
		fail       func(a *authority, w http.ResponseWriter, r *http.Request)
	}{
		{"a short wait", "/order-plz", func(_ *authority, w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Retry-After", "1")
			w.WriteHeader(http.StatusServiceUnavailable)
		}},
		{"a lost response to the challenge", "/chalZ/", lose},
		{"a lost response to the finalization", "/finalize", lose},
		{"authorization not found", "/authZ/", notFound},
		{"challenge not found", "/chalZ/", func(_ *authority, w http.ResponseWriter, r *http.Request) { http.NotFound(w, r) }},
		{"order not found", "/my-order/", notFound},
		{"order not found at the finalization", "/finalize", notFound},
		{"certificate not found", "/certZ/", notFound},
	} {
		t.Run(row.name, func(t *testing.T) {
			var a *authority
			var failed atomic.Bool
			a = startAuthority(t, "", func(w http.ResponseWriter, r *http.Request) bool {
				fails := strings.HasPrefix(r.URL.Path, row.path) && !failed.Swap(true)
				if fails {
					row.fail(a, w, r)
				}
				return fails
			})
			if s := settled(t, manage(t, a.site(testName)))[0]; s.Expires.IsZero() || !failed.Load() {
				t.Errorf("got %+v", s)
			}
		})
	}
}

func TestExternalAccountBinding(t *testing.T) {
	secret := bytes.Repeat([]byte{0xfb}, 32)
	for _, row := range []struct {
		name, file string
		issued     bool
	}{
		{"with padding and a line break", base64.URLEncoding.EncodeToString(secret) + "\n", true},
		{"another key", base64.RawURLEncoding.EncodeToString(make([]byte, 32)), false},
		{"not base64url", "?", false},
	} {
		t.Run(row.name, func(t *testing.T) {
			a := startAuthority(t, "", nil)
			if err := a.store.AddExternalAccountKeyByID("kid", base64.RawURLEncoding.EncodeToString(secret)); err != nil {
				t.Fatal(err)
			}
			a.keys += ", eab: {key_id: kid, key_file: " + filetest.Temp(t, "eab", row.file) + "}"
			if s := settled(t, manage(t, a.site(testName)))[0]; s.Expires.IsZero() == row.issued {
				t.Errorf("got %+v", s)
			}
		})
	}
}

// headerSetter adds a field to the responses of pebble.
type headerSetter struct {
	http.ResponseWriter
	name, value string
}

func (h headerSetter) WriteHeader(status int) {
	h.Header().Set(h.name, h.value)
	h.ResponseWriter.WriteHeader(status)
}

func TestOrderIgnoresLinks(t *testing.T) {
	var a *authority
	a = startAuthority(t, "", func(w http.ResponseWriter, r *http.Request) bool {
		a.pebble.ServeHTTP(headerSetter{w, "Link", "<" + a.URL + `/issuer.der>;rel="up"`}, r)
		return true
	})
	if s := settled(t, manage(t, a.site(testName)))[0]; s.Expires.IsZero() {
		t.Errorf("got %+v", s)
	}
}

// The library would poll without a pause, or fail the order.
func TestLibraryGetsAUsableRetryAfter(t *testing.T) {
	for _, row := range []struct{ name, sent, want string }{
		{"seconds", "7", "7"},
		{"zero", "0", ""},
		{"invalid", "1.5", ""},
		{"a date by a slower clock", "Sat, 01 Jan 2000 00:00:05 GMT", "5"},
		{"a past date", "Fri, 31 Dec 1999 00:00:00 GMT", ""},
	} {
		t.Run(row.name, func(t *testing.T) {
			s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Date", "Sat, 01 Jan 2000 00:00:00 GMT")
				w.Header().Set("Retry-After", row.sent)
			}))
			defer s.Close()
			res, err := (&http.Client{Transport: &transport{Transport: new(http.Transport)}}).Get(s.URL)
			if err != nil {
				t.Fatal(err)
			}
			_ = res.Body.Close()
			if got := res.Header.Get("Retry-After"); got != row.want {
				t.Errorf("got %q, want %q", got, row.want)
			}
		})
	}
}

func TestAccountSurvivesChangedSettings(t *testing.T) {
	a, secret := startAuthority(t, "", nil), base64.RawURLEncoding.EncodeToString(make([]byte, 32))
	if err := a.store.AddExternalAccountKeyByID("kid", secret); err != nil {
		t.Fatal(err)
	}
	keys, file := a.keys+", email: %s, eab: {key_id: %s, key_file: %s}", filetest.Temp(t, "eab", secret)
	a.keys = fmt.Sprintf(keys, "old@example.com", "kid", file)
	m := manage(t, a.site(testName))
	settled(t, m)
	key, err := decodeKey(m.previousKey(&distconf.ACME{Directory: a.URL + wfe.DirectoryPath}, false))
	if err != nil {
		t.Fatal(err)
	}
	for i, step := range []struct{ email, keyID, file string }{
		{"new@example.com", "kid", file},
		{"old@example.com", "kid", file},
		{"old@example.com", "unknown", file},
		{"old@example.com", "kid", file + ".missing"},
	} {
		a.keys = fmt.Sprintf(keys, step.email, step.keyID, step.file)
		serve(t, m, a.site(fmt.Sprintf("n%d.site.example", i)))
		s := settled(t, m)[0]
		account, err := a.store.GetAccountByKey(key.Public())
		if s.Expires.IsZero() || err != nil || account.Contact[0] != "mailto:"+step.email {
			t.Errorf("%v: got %+v with the account %+v, %v", step, s, account, err)
		}
	}
}

func TestSecondChallengeFollowsAtOnce(t *testing.T) {
	a := startAuthority(t, nettest.Free(t).String(), nil) // no name can be resolved
	m := manage(t, strings.Replace(a.site(testName), "[", "[{address: 127.0.0.1, port: 80}, ", 1))
	s := settled(t, m)[0]
	if !strings.Contains(s.Error, "tls-alpn-01 failed") || !strings.Contains(s.Error, "http-01 failed") || time.Until(s.Next) > delay(1) {
		t.Errorf("got %+v", s)
	}
}
