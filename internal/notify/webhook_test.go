package notify

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/conf/notifyconf"
	"github.com/drover-lb/drover/internal/testutil/certtest"
	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// write creates a file with a mode.
func write(t *testing.T, content string, mode os.FileMode) string {
	t.Helper()
	path := filetest.Temp(t, "file", content)
	filetest.Chmod(t, path, mode)
	return path
}

func event(text string) *Event {
	return &Event{ID: "d1-7-1", Time: time.Unix(1, 2), Director: "d1", Cluster: "lab", Kind: notifyconf.Health, Text: text, Service: "web",
		Server: "web1", State: "down"}
}

func TestWebhookPosts(t *testing.T) {
	var got *http.Request
	var body []byte
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		got = r
		body, _ = io.ReadAll(r.Body)
		w.WriteHeader(http.StatusAccepted)
	}))
	defer srv.Close()
	set := &notifyconf.Webhook{URL: srv.URL + "/x?y=z", Headers: []string{"Authorization: Bearer abc", "X-Team: lb"},
		SecretFile: write(t, "top secret\nrest", 0o600)}
	if err := newWebhook(set, "1.2").send(t.Context(), []*Event{event("hello <!all>")}); err != nil {
		t.Fatal(err)
	}
	m := hmac.New(sha256.New, []byte("top secret"))
	m.Write(body)
	for name, want := range map[string]string{"Content-Type": "application/json", "User-Agent": "drover/1.2", "Authorization": "Bearer abc", "X-Team": "lb",
		"X-Drover-Signature": "sha256=" + hex.EncodeToString(m.Sum(nil))} {
		if v := got.Header.Values(name); len(v) != 1 || v[0] != want {
			t.Errorf("%s: %q, want %q", name, v, want)
		}
	}
	var e map[string]string
	if err := json.Unmarshal(body, &e); err != nil || got.Method != "POST" || got.URL.String() != "/x?y=z" {
		t.Errorf("%s %s: %v", got.Method, got.URL, err)
	}
	if e["text"] != "hello &lt;!all&gt; [lab/d1]" || e["time"] != "1970-01-01T00:00:01.000000002Z" {
		t.Errorf("got %s", body)
	}
}

func TestWebhookResponses(t *testing.T) {
	other := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("the other host received a request") }))
	defer other.Close()
	var posts int
	mux := http.NewServeMux()
	mux.HandleFunc("/ok", func(w http.ResponseWriter, r *http.Request) {
		b, _ := io.ReadAll(r.Body)
		_, _ = io.WriteString(w, "thanks\n")
		if posts++; r.Method != "POST" || len(b) == 0 {
			t.Errorf("%s of %d bytes", r.Method, len(b))
		}
	})
	mux.Handle("/moved", http.RedirectHandler("/ok", http.StatusTemporaryRedirect))
	mux.Handle("/get", http.RedirectHandler("/ok", http.StatusFound))
	mux.Handle("/loop", http.RedirectHandler("/loop", http.StatusPermanentRedirect))
	mux.Handle("/away", http.RedirectHandler(other.URL, http.StatusTemporaryRedirect))
	mux.HandleFunc("/{status}", func(w http.ResponseWriter, r *http.Request) {
		code := map[string]int{"bad": 400, "gone": 410, "timeout": 408, "many": 429, "fails": 500, "busy": 503}[r.PathValue("status")]
		if code == 429 {
			w.Header().Set("Retry-After", "7")
		}
		w.WriteHeader(code)
		_, _ = io.WriteString(w, "\n because\x1b[31m\nmore\n")
	})
	srv := httptest.NewServer(mux)
	defer srv.Close()
	for path, want := range map[string]struct {
		err     string
		refused bool
		after   time.Duration
	}{
		"/ok": {}, "/moved": {},
		"/get":     {err: "responded 302 Found: not followed, because it leads to another host or is neither 307 nor 308"},
		"/loop":    {err: "responded 308 Permanent Redirect: not followed, because it leads to another host or is neither 307 nor 308"},
		"/away":    {err: "responded 307 Temporary Redirect: not followed, because it leads to another host or is neither 307 nor 308"},
		"/bad":     {err: "responded 400 Bad Request: because [31m", refused: true},
		"/gone":    {err: "responded 410 Gone: because [31m", refused: true},
		"/timeout": {err: "responded 408 Request Timeout: because [31m"},
		"/many":    {err: "responded 429 Too Many Requests: because [31m", after: 7 * time.Second},
		"/fails":   {err: "responded 500 Internal Server Error: because [31m"},
		"/busy":    {err: "responded 503 Service Unavailable: because [31m"},
	} {
		w := newWebhook(&notifyconf.Webhook{URL: srv.URL + path}, "")
		err := w.send(t.Context(), []*Event{event("x")})
		if err == nil && w.reply() != "200 OK: thanks" {
			t.Errorf("%s: reply %q", path, w.reply())
		}
		got := ""
		if err != nil {
			got = err.Error()
		}
		var no *rejectedError
		var l *retryLaterError
		if got != want.err || errors.As(err, &no) != want.refused || errors.As(err, &l) != (want.after > 0) || l != nil && l.after != want.after {
			t.Errorf("%s: %#v\n got %s\nwant %+v", path, err, got, want)
		}
	}
	if posts != 2 {
		t.Errorf("%d were posted", posts)
	}
}

func TestWebhookWithCA(t *testing.T) {
	srv := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	srv.Config.ErrorLog = log.New(io.Discard, "", 0)
	srv.StartTLS()
	defer srv.Close()
	cert, _ := certtest.PEM(&srv.TLS.Certificates[0])
	ca := write(t, string(cert), 0o644)
	with := newWebhook(&notifyconf.Webhook{URL: srv.URL, CA: ca}, "")
	for range 2 {
		if err := with.send(t.Context(), []*Event{event("x")}); err != nil {
			t.Error(err)
		}
	}
	first := with.client
	filetest.Write(t, ca, "no PEM")
	if err := with.send(t.Context(), []*Event{event("x")}); err == nil || !strings.Contains(err.Error(), "contains no PEM certificate") || with.client != first {
		t.Errorf("with another file: %v", err)
	}
	err := newWebhook(&notifyconf.Webhook{URL: srv.URL}, "").send(t.Context(), []*Event{event("x")})
	if err == nil || !strings.Contains(err.Error(), "certificate") || strings.Contains(err.Error(), srv.URL) {
		t.Errorf("without: %v", err)
	}
}

func TestWebhookLimits(t *testing.T) {
	release := make(chan struct{})
	srv := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { <-release }))
	defer srv.Close()
	defer close(release)
	err := try(t.Context(), 50*time.Millisecond, newWebhook(&notifyconf.Webhook{URL: srv.URL}, ""), []*Event{event("x")})
	if err == nil || err.Error() != "no response after 50ms" {
		t.Errorf("got %v", err)
	}
	over, cancel := context.WithCancel(t.Context())
	cancel()
	if err := try(over, time.Minute, newWebhook(&notifyconf.Webhook{URL: srv.URL}, ""), []*Event{event("x")}); !errors.Is(err,
		context.Canceled) {
		t.Errorf("got %v", err)
	}
}

func TestSecretFiles(t *testing.T) {
	for want, path := range map[string]string{
		"mode 0644 lets others read or write it, must be 0600, or 0640 at most": write(t, "x", 0o644),
		"no such file":                    filepath.Join(t.TempDir(), "none"),
		"the first line is empty":         write(t, "\nx", 0o600),
		"is not a regular file":           t.TempDir(),
		"exceeds the limit of 4096 bytes": write(t, strings.Repeat("x", 4097), 0o400),
	} {
		if b, err := readSecret(path); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %q, %v, want %s", path, b, err, want)
		}
		err := newWebhook(&notifyconf.Webhook{URL: "http://127.0.0.1:1/", SecretFile: path}, "").send(t.Context(), []*Event{event("x")})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: sent, %v", path, err)
		}
	}
	for content, want := range map[string]string{
		"a b\r\nc":                            "a b",
		"\xef\xbb\xbfs3cret\r\n":              "s3cret",
		"\xff\xfes\x003\x00\r\x00\n\x00x\x00": "s3",
		"\x80\xff\x00":                        "\x80\xff\x00", // a key may have any bytes
		"\xff\xfe\x01\xd8key":                 "\xff\xfe\x01\xd8key",
		"gr\xfcn\n":                           "gr\xfcn",
	} {
		if b, err := readSecret(write(t, content, 0o400)); err != nil || string(b) != want {
			t.Errorf("%q: %q, %v", content, b, err)
		}
	}
	for content, want := range map[string]bool{"s3cret\n": false, "s3 cret\r\n": false, "s3cret \n": true, "\ts3cret": true} {
		warning, err := CheckFiles(&notifyconf.Sink{Webhook: &notifyconf.Webhook{SecretFile: write(t, content, 0o600)}})
		if err != nil || (warning != nil) != want {
			t.Errorf("%q: %v, %v", content, warning, err)
		}
	}
	if _, _, err := splitAuth("f", []byte("lvs:gr\xfcn")); err == nil || err.Error() != "f: the first line is not UTF-8: save the file as UTF-8" {
		t.Errorf("a password in Latin-1: %v", err)
	}
}

func TestRetryAfter(t *testing.T) {
	now := time.Date(2026, 1, 31, 12, 0, 0, 0, time.UTC)
	for in, want := range map[string]time.Duration{
		"": 0, "7": 7 * time.Second, "-7": 0, "soon": 0, "99999999999": 0,
		"Sat, 31 Jan 2026 12:01:00 GMT": time.Minute, "Sat, 31 Jan 2026 11:01:00 GMT": 0,
	} {
		if got := retryAfter(in, now); got != want {
			t.Errorf("%q: %s, want %s", in, got, want)
		}
	}
}

func TestTextFitsIntoAChatMessage(t *testing.T) {
	for _, text := range []string{"short", strings.Repeat("x", MaxText), strings.Repeat("&", MaxText), strings.Repeat("ü", MaxText/2)} {
		got := chatText(&Event{Text: text, Cluster: "lab", Director: "d1"})
		if len(got) > maxChatText || len(got) < min(len(text), maxChatText/2) || !strings.HasSuffix(got, " [lab/d1]") {
			t.Errorf("got %d bytes: %q", len(got), got)
		}
	}
}
