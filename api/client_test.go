package api

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/admin/apiconn"
	"github.com/drover-lb/drover/internal/testutil/nettest"
)

// serve starts a server with the handler h, and returns a client for it.
func serve(t *testing.T, h http.HandlerFunc) (*Client, *httptest.Server) {
	t.Helper()
	s := httptest.NewServer(h)
	t.Cleanup(s.Close)
	c, err := NewClient(s.URL + "/")
	if err != nil {
		t.Fatal(err)
	}
	return c, s
}

func TestNewClientErrors(t *testing.T) {
	for _, where := range []string{"director.sock", "127.0.0.1:80", "http://", "http:/d1", "unix://run/x", "unix:/run/x", "http://[::1",
		" /run/x"} {
		want := fmt.Sprintf("director %q is neither the absolute path of a socket nor https://HOST:PORT", where)
		if c, err := NewClient(where); c != nil || err == nil || err.Error() != want {
			t.Errorf("%q: %v, %v", where, c, err)
		}
	}
	for _, where := range []string{"http://10.0.0.5:80", "http://d1", "http://[2001:db8::1]:80"} {
		if c, err := NewClient(where); c != nil || err == nil || !strings.HasPrefix(err.Error(), fmt.Sprintf("director %q is on another host: ", where)) {
			t.Errorf("%q: %v, %v", where, c, err)
		}
	}
	for _, where := range []string{"", "unix:///run/x", "/run/x", "/run/x,y", "http://localhost:8080", "http://[::1]:80"} {
		if c, err := NewClient(where); err != nil || c.Remote() {
			t.Errorf("%q: %+v, %v", where, c, err)
		}
	}
}

func TestDo(t *testing.T) {
	h := func(w http.ResponseWriter, r *http.Request) {
		b, _ := io.ReadAll(r.Body)
		fmt.Fprintf(w, `{"seq": 7, "kind": "%s %s", "text": %q}`, r.Method, r.URL.RequestURI(), b)
	}
	overTCP, _ := serve(t, h)
	socket := filepath.Join(t.TempDir(), "s")
	nettest.ServeHTTP(t, socket, http.HandlerFunc(h))
	overSocket, err := NewClient(socket)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []*Client{overTCP, overSocket} {
		var e admin.Event
		if err := c.Do(t.Context(), "PUT", "/v1/x?after=3", Maintenance{On: true}, &e); err != nil || e.Seq != 7 || e.Kind != "PUT /v1/x?after=3" || e.Text != `{"on":true}` {
			t.Errorf("%+v, %v", e, err)
		}
		if err := c.Do(t.Context(), "GET", "/v1/x", nil, &e); err != nil || e.Kind != "GET /v1/x" || e.Text != "" {
			t.Errorf("%+v, %v", e, err)
		}
		if err := c.Do(t.Context(), "GET", "/v1/x", nil, nil); err != nil {
			t.Errorf("response ignored: %v", err)
		}
	}
	if err := overTCP.Do(t.Context(), "PUT", "/", func() {}, nil); err == nil {
		t.Error("sent invalid JSON")
	}
}

func TestErrorResponses(t *testing.T) {
	for _, tc := range []struct {
		status   int
		body     string
		want     string
		conflict bool
	}{
		{409, `{"error": "version 1.2 is in force"}`, "version 1.2 is in force", true},
		{400, `{"error": "weight: -1"}`, "weight: -1", false},
		{503, `{"error": "no director is active"}`, "no director is active", false},
		{404, "404 page not found\n", "the director at URL returned 404 Not Found", false},
		{500, `{"error": ""}`, "the director at URL returned 500 Internal Server Error", false},
		{502, `{"error": 3}`, "the director at URL returned 502 Bad Gateway", false},
		{409, "", "the director at URL returned 409 Conflict", true},
		{304, "", "the director at URL returned 304 Not Modified", false},
	} {
		c, s := serve(t, func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(tc.status)
			io.WriteString(w, tc.body)
		})
		err := c.Do(t.Context(), "GET", "/", nil, new(admin.Event))
		var e *admin.Error
		if !errors.As(fmt.Errorf("wrapped: %w", err), &e) || e.Status != tc.status || e.Conflict() != tc.conflict {
			t.Errorf("%d %s: %#v", tc.status, tc.body, err)
			continue
		}
		if got := strings.ReplaceAll(err.Error(), s.URL+"/", "URL"); got != tc.want {
			t.Errorf("%d %s: %q, want %q", tc.status, tc.body, got, tc.want)
		}
		var none *apiconn.NoResponseError
		if errors.As(err, &none) {
			t.Errorf("%d: treated as a missing response", tc.status)
		}
	}
}

func TestNoDirector(t *testing.T) {
	path := filepath.Join(t.TempDir(), "absent")
	socket, err := NewClient(path)
	if err != nil {
		t.Fatal(err)
	}
	closed, s := serve(t, nil)
	s.Close()
	broken, brokenAt := serve(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Length", "100")
		io.WriteString(w, `{"seq"`)
	})
	hung, hungAt := serve(t, func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	enough := errors.New("enough")
	over, cancel := context.WithTimeoutCause(t.Context(), 10*time.Millisecond, enough)
	defer cancel()
	for _, tc := range []struct {
		ctx    context.Context
		c      *Client
		cause  error
		prefix string
	}{
		{t.Context(), socket, syscall.ENOENT, "cannot connect to the director at " + path + ": "},
		{t.Context(), closed, syscall.ECONNREFUSED, "cannot connect to the director at " + s.URL + "/: "},
		{t.Context(), broken, io.ErrUnexpectedEOF, "lost the connection to the director at " + brokenAt.URL + "/: "},
		{over, hung, enough, "no response from the director at " + hungAt.URL + "/: enough"},
	} {
		err := tc.c.Do(tc.ctx, "GET", "/v1/cluster", nil, new(Cluster))
		var none *apiconn.NoResponseError
		if !errors.As(err, &none) || !errors.Is(err, tc.cause) || !strings.HasPrefix(err.Error(), tc.prefix) {
			t.Errorf("got %v, want %s%v", err, tc.prefix, tc.cause)
		}
		if err != nil && strings.Contains(err.Error(), "Get ") {
			t.Errorf("the error contains the request: %v", err)
		}
	}
}

func TestInvalidResponses(t *testing.T) {
	// Leading white space gives a valid response any length.
	for length, good := range map[int]bool{apiconn.MaxBody: true, apiconn.MaxBody + 1: false} {
		c, s := serve(t, func(w http.ResponseWriter, _ *http.Request) {
			io.WriteString(w, strings.Repeat(" ", length-2)+"{}")
		})
		err := c.Do(t.Context(), "GET", "/", nil, new(Cluster))
		want := fmt.Sprintf("the response of %s exceeds %d bytes", s.URL+"/", apiconn.MaxBody)
		if good != (err == nil) || (!good && err.Error() != want) {
			t.Errorf("%d bytes: %v", length, err)
		}
	}
	for _, body := range []string{"", "<html>", "[]", `{"groups": 7}`, `{} {}`, `{"started": "yesterday"}`, `{"members": [{"agent": {"address": "x"}}]}`} {
		c, s := serve(t, func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, body) })
		err := c.Do(t.Context(), "GET", "/", nil, new(Cluster))
		if err == nil || !strings.HasPrefix(err.Error(), "invalid response of "+s.URL+"/: ") {
			t.Errorf("%s: %v", body, err)
		}
	}
}
