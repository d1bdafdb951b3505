package apiconn

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/testutil/certtest"
	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// serve starts a TLS server. All of them have the same certificate, which credentials trust.
func serve(t *testing.T, config *tls.Config, h http.HandlerFunc) (*httptest.Server, Credentials) {
	s := httptest.NewUnstartedServer(h)
	s.TLS, s.Config.ErrorLog = config, log.New(io.Discard, "", 0)
	s.StartTLS()
	t.Cleanup(s.Close)
	dir := t.TempDir()
	c := Credentials{TokenFile: filetest.Temp(t, "token", "\ufeffsecret\r\n"), CAFile: filepath.Join(dir, "ca")}
	certtest.Write(t, &s.TLS.Certificates[0], c.CAFile, filepath.Join(dir, "key"))
	return s, c
}

func respond(status int, body string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		w.WriteHeader(status)
		_, _ = io.WriteString(w, body)
	}
}

// A change reaches the second director only if the first one has certainly not made it.
func TestFailover(t *testing.T) {
	const next, rejected, unknown = "next", "rejected", "unknown"
	hang := make(chan struct{})
	defer close(hang)
	for _, tc := range []struct {
		name         string
		tls          *tls.Config
		first        http.HandlerFunc // nil: it is down
		read, change string
	}{
		{"down", nil, nil, next, next},
		{"hangs before the body", nil, func(http.ResponseWriter, *http.Request) { <-hang }, next, next},
		{"demands a certificate", &tls.Config{ClientAuth: tls.RequireAnyClientCert}, respond(200, "{}"), next, next},
		{"dies before the body", nil, func(w http.ResponseWriter, _ *http.Request) {
			c, _, _ := http.NewResponseController(w).Hijack()
			_ = c.Close()
		}, next, next},
		{"dies after the body", nil, func(_ http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body)
			panic(http.ErrAbortHandler)
		}, next, unknown},
		{"lacks the user", nil, respond(401, `{"error": "x"}`), next, next},
		{"lacks the API", nil, respond(405, "Method Not Allowed"), next, next},
		{"has no leader", nil, respond(503, `{"error": "x", "outcome": "not made"}`), next, next},
		{"does not know the outcome", nil, respond(503, `{"error": "x", "outcome": "unknown"}`), rejected, rejected},
		{"fails without an outcome", nil, respond(500, `{"error": "x"}`), next, rejected},
		{"is behind a proxy that gives up", nil, respond(504, "<html>"), next, unknown},
		{"forbids it", nil, respond(403, `{"error": "x"}`), rejected, rejected},
		{"has another version", nil, respond(409, `{"error": "x", "outcome": "not made"}`), rejected, rejected},
	} {
		var requests atomic.Int32
		first, _ := serve(t, tc.tls, tc.first)
		if tc.first == nil {
			first.Close()
		}
		second, credentials := serve(t, nil, func(w http.ResponseWriter, r *http.Request) {
			if r.Header.Get("Authorization") == "Bearer secret" {
				requests.Add(1)
			}
			respond(200, "{}")(w, r)
		})
		for change, want := range map[bool]string{false: tc.read, true: tc.change} {
			c, err := New(Split(first.URL+", "+second.URL), "the director", credentials)
			if err != nil {
				t.Fatal(err)
			}
			timeout := time.Minute
			if strings.HasPrefix(tc.name, "hangs") {
				timeout = 3 * time.Second
			}
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			err = c.Do(ctx, Request{Method: "PUT", Path: "/v1/spec", Body: []byte("{}"), Change: change}, nil)
			cancel()
			c.Close()
			got := next
			if _, lost := errors.AsType[*UnknownOutcomeError](err); lost {
				got = unknown
			} else if err != nil {
				got = rejected
			}
			if n := requests.Swap(0); got != want || (n == 1) != (want == next) {
				t.Errorf("the first director %s, change %v: %s (%v) with %d requests to the second, want %s", tc.name, change, got, err, n, want)
			}
		}
	}
}

// A redirect is not followed, and a renewed token is used.
func TestToken(t *testing.T) {
	tokens := make(chan string, 10)
	s, credentials := serve(t, nil, func(w http.ResponseWriter, r *http.Request) {
		tokens <- r.Header.Get("Authorization")
		http.Redirect(w, r, "/other", http.StatusTemporaryRedirect)
	})
	c, err := New([]string{s.URL}, "the director", credentials)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for _, token := range []string{"first", "second"} {
		filetest.Write(t, credentials.TokenFile, token)
		if err := c.Do(t.Context(), Request{Method: "GET", Path: "/"}, nil); err == nil || len(tokens) != 1 || <-tokens != "Bearer "+token {
			t.Errorf("%s: %v, %d requests", token, err, len(tokens))
		}
	}
}

func TestInvalidSettings(t *testing.T) {
	file := func(text string) string { return filetest.Temp(t, "file", text) }
	for _, tc := range []struct {
		where string
		with  Credentials
		want  string
	}{
		{"https://d1", Credentials{}, "needs a token"},
		{"https://d1", Credentials{TokenFile: file("\n")}, "is empty"},
		{"https://d1", Credentials{TokenFile: file("admin me secret\n")}, "the token alone"},
		{"https://d1", Credentials{TokenFile: file("\xff\xfes\x00e")}, "in UTF-8"},
		{"https://d1", Credentials{Token: "secret", CAFile: file("x")}, "has no PEM certificate"},
		{"https://d1", Credentials{CertFile: file("x")}, "the client certificate"},
		{"https://me:secret@d1", Credentials{}, "must not contain"},
		{"https://d1/v1", Credentials{}, "must end after the port"},
		{"https://d1,http://127.0.0.1:80", Credentials{Token: "secret"}, "only https URLs"},
		{",", Credentials{}, "is empty"},
	} {
		_, err := New(Split(tc.where), "the director", tc.with)
		if err == nil || !strings.Contains(err.Error(), tc.want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s %+v: got %v, want %q", tc.where, tc.with, err, tc.want)
		}
	}
}
