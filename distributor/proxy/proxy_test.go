package proxy

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/conf/distconf"
	"github.com/drover-lb/drover/internal/testutil/nettest"
)

// serve runs a proxy until the test ends. PORT in the configuration is replaced with a free port. serve returns the address of the
// listener.
func serve(t testing.TB, file string) (*Proxy, string) {
	t.Helper()
	p, at, _, _ := run(t, file)
	return p, at
}

// run is like serve. stop shuts down the proxy before the test ends, and ended receives the result of Run.
func run(t testing.TB, file string) (p *Proxy, at string, stop func(), ended <-chan error) {
	t.Helper()
	port := free(t)
	at = "127.0.0.1:" + port
	p, err := New(parse(t, strings.ReplaceAll(file, "PORT", port)), nil, slog.New(slog.NewTextHandler(t.Output(), nil)))
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	result := make(chan error, 1)
	go func() {
		defer close(result)
		result <- p.Run(ctx)
	}()
	t.Cleanup(func() {
		http.DefaultClient.CloseIdleConnections() // the proxy would wait for their next request
		stop()
		awaitEnd(t, result, 10*time.Second)
	})
	return p, at, stop, result
}

// awaitEnd waits until a proxy has exited without an error.
func awaitEnd(t testing.TB, ended <-chan error, within time.Duration) {
	t.Helper()
	select {
	case err := <-ended:
		if err != nil {
			t.Error(err)
		}
	case <-time.After(within):
		t.Error("the proxy does not exit")
	}
}

// free returns an unused port.
func free(t testing.TB) string {
	t.Helper()
	return fmt.Sprint(nettest.Free(t).Port())
}

func parse(t testing.TB, file string) *distconf.File {
	t.Helper()
	f, err := distconf.Parse("test.yaml", []byte(strings.ReplaceAll(file, "PORT", "1")))
	if err != nil {
		t.Fatal(err)
	}
	return f
}

// backend starts an HTTP server with the handler h, and returns its port.
func backend(t testing.TB, h http.HandlerFunc) string {
	t.Helper()
	s := httptest.NewServer(h)
	t.Cleanup(s.Close)
	return nettest.Port(s.Listener)
}

const twoPools = `
distributor: {threads: 2, socket: ""}
timeouts: {drain: 2s}
listeners: [{address: 127.0.0.1, port: PORT}]
pools:
  - {name: app, port: %s, real_servers: [127.0.0.1]}
  - {name: static, port: %s, real_servers: [127.0.0.1]}
routes:
  - {path: /static, pool: static}
  - {path: /app, pool: app}
`

// echo responds with a description of the request.
func echo(name string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			panic(http.ErrAbortHandler)
		}
		w.Header().Set("X-Pool", name)
		fmt.Fprintf(w, "%s %s %s %q %d ", r.Method, r.RequestURI, r.Host, r.Header["X-Forwarded-For"], r.ContentLength)
		w.Write(body)
	}
}

func TestRouting(t *testing.T) {
	t.Parallel()
	_, at := serve(t, fmt.Sprintf(twoPools, backend(t, echo("app")), backend(t, echo("static"))))
	c := nettest.Dial(t, at)
	r := bufio.NewReader(c)
	big := strings.Repeat("0123456789abcdef", 20_000)
	for _, row := range []struct {
		request, pool, body string
		status              int
	}{
		{"GET /static/x HTTP/1.1\r\nHost: a\r\n\r\n", "static", `GET /static/x a ["127.0.0.1"] 0 `, 200},
		{"GET /app HTTP/1.1\r\nHost: a\r\nConnection: Foo\r\nfoo: 1\r\n\r\n", "app", `GET /app a ["127.0.0.1"] 0 `, 200},
		{"GET /statics HTTP/1.1\r\nHost: a\r\n\r\n", "", "404 Not Found: no_route\n", 404},
		{"POST /app?q HTTP/1.1\r\nHost: a\r\nX-Forwarded-For: 1.2.3.4\r\nContent-Length: 5\r\n\r\nhello", "app", `POST /app?q a ["127.0.0.1"] 5 hello`, 200},
		{"POST /app HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n3;x=y\r\nabc\r\n2\r\nde\r\n0\r\nT: 1\r\n\r\n", "app", `POST /app a ["127.0.0.1"] -1 abcde`, 200},
		{fmt.Sprintf("PUT /static HTTP/1.1\r\nHost: a\r\nContent-Length: %d\r\n\r\n%s", len(big), big), "static", fmt.Sprintf(`PUT /static a ["127.0.0.1"] %d %s`, len(big), big), 200},
		{"GET /app HTTP/1.0\r\nConnection: keep-alive\r\n\r\n", "app", `GET /app ` + at + ` ["127.0.0.1"] 0 `, 200},
		{"GET / HTTP/1.1\r\nHost: a\r\nContent-Length: 1\r\nContent-Length: 1\r\n\r\n", "", "400 Bad Request: duplicate Content-Length field\n", 400},
	} {
		if _, err := io.WriteString(c, row.request); err != nil {
			t.Fatal(err)
		}
		res, err := http.ReadResponse(r, nil)
		if err != nil {
			t.Fatalf("%.80q: %v", row.request, err)
		}
		body, err := io.ReadAll(res.Body)
		if err != nil {
			t.Fatalf("%.80q: %v", row.request, err)
		}
		if res.StatusCode != row.status || res.Header.Get("X-Pool") != row.pool || !bytes.Equal(body, []byte(row.body)) {
			t.Errorf("%.80q: got %d from %q: %.200q, want %d from %q: %.200q", row.request, res.StatusCode, res.Header.Get("X-Pool"), body, row.status, row.pool, row.body)
		}
	}
	if n, err := r.Read(make([]byte, 1)); err != io.EOF {
		t.Errorf("after an ambiguous request: got %d bytes and %v, want EOF", n, err)
	}
}

func TestClientFieldsOfPools(t *testing.T) {
	port := backend(t, func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, "%q %q", r.Header["X-Forwarded-For"], r.Header["Forwarded"])
	})
	for fields, want := range map[string]string{
		"":                                   `["127.0.0.1"] []`,
		", client_fields: []":                `[] ["for=192.0.2.1"]`,
		", client_fields: forwarded":         `[] ["for=127.0.0.1;host=\"a:1\";proto=http"]`,
		", client_fields: [x-forwarded-for]": `["127.0.0.1"] []`,
	} {
		_, at := serve(t, fmt.Sprintf("{distributor: {threads: 1, socket: ''}, listeners: [{address: 127.0.0.1, port: PORT}], pools: [{name: a, port: %s, real_servers: [127.0.0.1]%s}], routes: [{pool: a}]}", port, fields))
		r, _ := http.NewRequest("GET", "http://"+at, nil)
		r.Host = "a:1"
		r.Header.Set("Forwarded", "for=192.0.2.1")
		res, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		b, _ := io.ReadAll(res.Body)
		if res.Body.Close(); string(b) != want {
			t.Errorf("%q: got %s, want %s", fields, b, want)
		}
	}
}
