package web

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/access"
	"github.com/drover-lb/drover/internal/conf/httpconf"
	"github.com/drover-lb/drover/internal/testutil/certtest"
	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/nettest"
	"github.com/drover-lb/drover/internal/testutil/polltest"
	"github.com/drover-lb/drover/internal/testutil/runtest"
)

// daemon responds like a daemon on its socket.
func daemon() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /metrics", func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "up 1\n") })
	mux.HandleFunc("GET /v1/status", func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "{\"a\": 1,\n \"b\": 2}") })
	mux.HandleFunc("GET /v1/cluster", func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusNotFound)
		io.WriteString(w, `{"error": "alone"}`)
	})
	mux.HandleFunc("/", func(http.ResponseWriter, *http.Request) { panic("unexpected request") })
	return mux
}

// run serves a site until the test ends.
func run(t *testing.T, s *Site, o httpconf.Options) {
	t.Helper()
	runtest.Start(t, func(ctx context.Context) { s.Run(ctx, o) })
	for _, a := range o.Listen {
		reach(t, a)
	}
	if o.TLS != nil {
		reach(t, o.TLS.Listen[0])
	}
}

func reach(t *testing.T, a netip.AddrPort) {
	t.Helper()
	polltest.Until(t, "listens on "+a.String(), func() bool {
		c, err := net.Dial("tcp", a.String())
		if err == nil {
			c.Close()
		}
		return err == nil
	})
}

func site(o Options) *Site {
	o.Kind, o.Source = "director", daemon()
	o.Parts = []Part{{Name: "status", Path: "/v1/status"}, {Name: "cluster", Path: "/v1/cluster"}}
	return New(o)
}

func TestPublicRequests(t *testing.T) {
	a, b := nettest.Free(t), nettest.Free(t)
	s := site(Options{Change: func(context.Context, string, json.RawMessage) (any, error) { panic("changed") }})
	s.host = "here"
	run(t, s, httpconf.Options{Written: true, Listen: []netip.AddrPort{a}, Hosts: []string{"lvs.example"}})
	ask := func(method, path string, header ...string) (int, string) {
		t.Helper()
		r, err := http.NewRequest(method, "http://"+a.String()+path, strings.NewReader("{}"))
		if err != nil {
			t.Fatal(err)
		}
		for i := 0; i < len(header); i += 2 {
			r.Header.Set(header[i], header[i+1])
			if header[i] == "Host" {
				r.Host = header[i+1]
			}
		}
		res, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		defer res.Body.Close()
		body, _ := io.ReadAll(res.Body)
		return res.StatusCode, string(body)
	}
	for _, x := range []struct {
		method, path string
		header       []string
		status       int
		has          string
	}{
		{"GET", "/metrics", nil, 200, "up 1"},
		{"GET", "/metrics", []string{"Host", "director1.example:9180"}, 200, "up 1"},
		{"GET", "/", nil, 200, "<!doctype html>"},
		{"GET", "/", []string{"Host", "lvs.example:9180"}, 200, "<!doctype html>"},
		{"GET", "/", []string{"Host", "elsewhere.example"}, 421, "http: hosts: [elsewhere.example]"},
		{"GET", "/live", []string{"Host", "elsewhere.example"}, 421, ""},
		{"GET", "/v1/status", nil, 404, ""},
		{"POST", "/change", []string{"Content-Type", "application/json"}, 403, "log in first: run drover page"},
		{"PUT", "/v1/spec", nil, 405, ""},
	} {
		if status, body := ask(x.method, x.path, x.header...); status != x.status || !strings.Contains(body, x.has) {
			t.Errorf("%s %s %s: got %d %q, want %d %q", x.method, x.path, x.header, status, body, x.status, x.has)
		}
	}

	res, err := http.Get("http://" + a.String() + "/live")
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	in := bufio.NewScanner(res.Body)
	got := make(map[string]string) // by event
	for event := ""; len(got) < 3 && in.Scan(); {
		if name, ok := strings.CutPrefix(in.Text(), "event: "); ok {
			event = name
		} else if text, ok := strings.CutPrefix(in.Text(), "data: "); ok && event != "pulse" {
			got[event] = text
		}
	}
	for event, want := range map[string]string{"hello": `{"kind":"director","version":"","host":"here","operator":false}`,
		"status": `{"a":1,"b":2}`, "cluster": `{"no_answer":"alone","status":404}`} {
		if got[event] != want {
			t.Errorf("%s: got %s, want %s", event, got[event], want)
		}
	}
	s.Use(httpconf.Options{Written: true, Listen: []netip.AddrPort{b}})
	reach(t, b)
}

func TestAddressInUse(t *testing.T) {
	taken := nettest.Listen(t, "tcp", "127.0.0.1:0")
	at := netip.MustParseAddrPort(taken.Addr().String())
	for written, level := range map[bool]string{false: "WARN", true: "ERROR"} {
		logged := make(chan string, 10)
		s := site(Options{Default: at, Log: slog.New(slog.NewTextHandler(lines(logged), nil))})
		stop := runtest.Start(t, func(ctx context.Context) {
			s.Run(ctx, httpconf.Options{Listen: []netip.AddrPort{at}, Written: written})
		})
		if line := <-logged; !strings.Contains(line, "level="+level) || !strings.Contains(line, "in use") {
			t.Errorf("written %v: logged %q", written, line)
		}
		stop()
	}
}

type lines chan string

func (l lines) Write(b []byte) (int, error) {
	l <- string(b)
	return len(b), nil
}

// TestIdleConnections opens more connections than an address accepts, and keeps them idle.
func TestIdleConnections(t *testing.T) {
	a := nettest.Free(t)
	run(t, site(Options{}), httpconf.Options{Written: true, Listen: []netip.AddrPort{a}})
	var open []net.Conn
	defer func() {
		for _, c := range open {
			c.Close()
		}
	}()
	for range 3 * maxPerClient {
		c, err := net.DialTimeout("tcp", a.String(), 10*time.Second)
		if err != nil {
			t.Fatal(err)
		}
		open = append(open, c)
	}
	res, err := (&http.Client{Timeout: 20 * time.Second}).Get("http://" + a.String() + "/metrics")
	if err != nil {
		t.Fatalf("a client with a request is excluded: %v", err)
	}
	res.Body.Close()
	open[0].SetReadDeadline(time.Now().Add(20 * time.Second))
	if _, err := open[0].Read(make([]byte, 1)); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("the longest idle connection is there still: %v", err)
	}
}

// certificate writes a certificate and its key, signed by ca or self-signed.
func certificate(t *testing.T, dir, name string, ca *tls.Certificate) *tls.Certificate {
	t.Helper()
	c := certtest.New(t, &x509.Certificate{Subject: pkix.Name{CommonName: name}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, IsCA: ca == nil, BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth}}, ca)
	certtest.Write(t, &c, filepath.Join(dir, name+".pem"), filepath.Join(dir, name+".key"))
	return &c
}

func TestPermissions(t *testing.T) {
	dir, a := t.TempDir(), nettest.Free(t)
	ca := certificate(t, dir, "ca", nil)
	certificate(t, dir, "page", ca)
	carol, mallory := certificate(t, dir, "carol", ca), certificate(t, dir, "mallory", ca)
	users := filepath.Join(dir, "users")
	const file = "# permissions\nviewer vera 0123456789abcdef-v\noperator otto 0123456789abcdef-o\noperator carol\n"
	filetest.Write(t, users, file)
	changed := make(chan string, 1)
	logged := make(chan string, 100)
	log := slog.New(slog.NewTextHandler(lines(logged), nil))
	s := site(Options{Log: log, Change: func(_ context.Context, who string, request json.RawMessage) (any, error) {
		changed <- who + " " + string(request)
		return "done", nil
	}})
	o := httpconf.Options{TLS: &httpconf.TLS{Listen: []netip.AddrPort{a}, Cert: filepath.Join(dir, "page.pem"), Key: filepath.Join(dir, "page.key"), Users: users, ClientCA: filepath.Join(dir, "ca.pem")}}
	if missing, err := CheckFiles(&o); missing != nil || err != nil {
		t.Fatal(missing, err)
	}
	run(t, s, o)
	trusted := x509.NewCertPool()
	trusted.AddCert(ca.Leaf)
	ask := func(method, path string, cert *tls.Certificate, header ...string) (int, string) {
		t.Helper()
		c := &tls.Config{RootCAs: trusted}
		if cert != nil {
			c.Certificates = []tls.Certificate{*cert}
		}
		tr := &http.Transport{TLSClientConfig: c}
		defer tr.CloseIdleConnections()
		r, err := http.NewRequest(method, "https://"+a.String()+path, strings.NewReader(`{"op":"drain"}`))
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("Content-Type", "application/json")
		for i := 0; i < len(header); i += 2 {
			r.Header.Set(header[i], header[i+1])
		}
		res, err := (&http.Client{Transport: tr, Timeout: 20 * time.Second}).Do(r)
		if err != nil {
			t.Fatal(err)
		}
		defer res.Body.Close()
		b, _ := io.ReadAll(res.Body)
		return res.StatusCode, string(b)
	}
	basic := func(name, token string) string {
		r, _ := http.NewRequest("GET", "/", nil)
		r.SetBasicAuth(name, token)
		return r.Header.Get("Authorization")
	}
	otto := basic("otto", "0123456789abcdef-o")
	for _, x := range []struct {
		what, method, path string
		cert               *tls.Certificate
		header             []string
		status             int
		who                string
	}{
		{"anonymous", "GET", "/metrics", nil, nil, 401, ""},
		{"anonymous", "POST", "/change", nil, nil, 401, ""},
		{"a viewer", "GET", "/metrics", nil, []string{"Authorization", "Bearer 0123456789abcdef-v"}, 200, ""},
		{"a viewer", "POST", "/change", nil, []string{"Authorization", "Bearer 0123456789abcdef-v"}, 403, ""},
		{"an operator", "POST", "/change", nil, []string{"Authorization", "Bearer 0123456789abcdef-o"}, 200, "otto"},
		{"an operator in a browser", "POST", "/change", nil, []string{"Authorization", otto, "Sec-Fetch-Site", "same-origin", "Origin", "https://" + a.String()}, 200, "otto"},
		{"another's token", "POST", "/change", nil, []string{"Authorization", basic("otto", "0123456789abcdef-v")}, 401, ""},
		{"an empty token", "POST", "/change", nil, []string{"Authorization", basic("carol", "")}, 401, ""},
		{"another site", "POST", "/change", nil, []string{"Authorization", otto, "Sec-Fetch-Site", "cross-site"}, 403, ""},
		{"another site in an old browser", "POST", "/change", nil, []string{"Authorization", otto, "Origin", "https://elsewhere.example"}, 403, ""},
		{"a form", "POST", "/change", nil, []string{"Authorization", otto, "Content-Type", "text/plain"}, 415, ""},
		{"a certificate", "POST", "/change", carol, nil, 200, "carol"},
		{"an unknown certificate", "POST", "/change", mallory, nil, 401, ""},
	} {
		status, body := ask(x.method, x.path, x.cert, x.header...)
		if status != x.status {
			t.Errorf("%s, %s %s: got %d %q, want %d", x.what, x.method, x.path, status, body, x.status)
		}
		select {
		case got := <-changed:
			if want := x.who + `@127.0.0.1 {"op":"drain"}`; got != want {
				t.Errorf("%s: changed %q, want %q", x.what, got, want)
			}
		default:
			if x.who != "" {
				t.Errorf("%s: nothing was changed", x.what)
			}
		}
	}

	forged := &tls.Config{RootCAs: trusted, GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		return certificate(t, dir, "forged", nil), nil
	}}
	if res, err := (&http.Client{Transport: &http.Transport{TLSClientConfig: forged}}).Get("https://" + a.String()); err == nil {
		t.Errorf("a forged certificate gets %s, %v", res.Status, res.Body.Close())
	}
	for _, want := range []string{
		`user="" address=127.0.0.1 action=query route="GET /metrics" status=401`, `who=vera@127.0.0.1`, `who=otto@127.0.0.1`,
		"who=mallory@127.0.0.1", "the certificate for forged is not valid",
	} {
		polltest.Until(t, "the audit trail has "+want, func() bool { return len(logged) > 0 && strings.Contains(<-logged, want) })
	}

	r, err := http.NewRequest("GET", "https://"+a.String()+"/live", nil)
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Authorization", otto)
	tr := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: trusted}}
	defer tr.CloseIdleConnections()
	stream, err := (&http.Client{Transport: tr, Timeout: time.Minute}).Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer stream.Body.Close()

	// A user who is removed from the file loses all permissions, without a restart.
	filetest.Write(t, users, strings.ReplaceAll(file, "operator otto", "#"))
	polltest.Until(t, "a user who was removed from the file is rejected", func() bool {
		status, _ := ask("GET", "/metrics", nil, "Authorization", otto)
		return status == 401
	})
	if _, err := io.Copy(io.Discard, stream.Body); err != nil {
		t.Errorf("the stream of a removed user did not end: %v", err)
	}
}

// TLS files are accepted in the encodings of common editors.
func TestFileEncodings(t *testing.T) {
	dir := t.TempDir()
	certificate(t, dir, "page", nil)
	o := httpconf.Options{TLS: &httpconf.TLS{Cert: filepath.Join(dir, "page.pem"), Key: filepath.Join(dir, "page.key"), Users: filepath.Join(dir, "users"), ClientCA: filepath.Join(dir, "page.pem")}}
	filetest.Write(t, o.TLS.Users, "viewer vera 0123456789abcdef-v\n")
	for _, path := range []string{o.TLS.Cert, o.TLS.Key, o.TLS.Users} {
		windows := strings.ReplaceAll(filetest.Read(t, path), "\n", "\r\n")
		for how, text := range map[string]string{"with a byte-order mark": "\ufeff" + windows, "in UTF-16": filetest.UTF16(windows)} {
			filetest.Write(t, path, text)
			if missing, err := CheckFiles(&o); missing != nil || err != nil {
				t.Errorf("%s %s: %v, %v", filepath.Base(path), how, missing, err)
			}
		}
	}
	r := httptest.NewRequest("GET", "/", nil)
	r.SetBasicAuth("vera", "0123456789abcdef-v")
	if _, err := access.NewCredentials(filesOf(o.TLS)).Current().Authenticate(r); err != nil {
		t.Error(err)
	}
}

// TestSize limits the size of the page, so that phones load it quickly.
func TestSize(t *testing.T) {
	var all bytes.Buffer
	list, err := static.ReadDir("static")
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range list {
		b, err := static.ReadFile("static/" + f.Name())
		if err != nil {
			t.Fatal(err)
		}
		all.Write(b)
		if bytes.Contains(bytes.ReplaceAll(b, []byte("http://www.w3.org/2000/svg"), nil), []byte("://")) && !strings.HasSuffix(f.Name(), ".svg") {
			t.Errorf("%s names another place", f.Name())
		}
	}
	if all.Len() > 105_000 {
		t.Errorf("%d bytes", all.Len())
	}
}

// refusal is an error with an HTTP status.
type refusal int

func (r refusal) Error() string   { return "no" }
func (r refusal) HTTPStatus() int { return int(r) }

func TestPartsOfFunctions(t *testing.T) {
	for want, get := range map[string]func(context.Context) (any, error){
		`{"a":1}`:                          func(context.Context) (any, error) { return map[string]int{"a": 1}, nil },
		`{"no_answer":"no","status":503}`:  func(context.Context) (any, error) { return nil, refusal(503) },
		`{"no_answer":"EOF","status":500}`: func(context.Context) (any, error) { return nil, io.EOF },
	} {
		f := newFeed(nil, []Part{{Name: "x", Get: get}})
		if got := string(f.ask(t.Context(), &f.parts[0])); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
