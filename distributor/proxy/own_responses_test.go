package proxy

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/distributor/http1"
	"github.com/drover-lb/drover/internal/testutil/nettest"
)

// Error responses of the distributor are complete and contain the reason. They keep the connection open if another request can follow.
func TestErrorResponses(t *testing.T) {
	silent := listen(t, func(c *net.TCPConn) { io.Copy(io.Discard, c) })
	babbling := listen(t, func(c *net.TCPConn) {
		bufio.NewReader(c).ReadString('\n')
		io.WriteString(c, "no HTTP\r\n\r\n")
	})
	_, at := serve(t, fmt.Sprintf(`
distributor: {threads: 1, socket: ""}
timeouts: {drain: 1s}
listeners: [{address: 127.0.0.1, port: PORT}]
pools:
  - {name: silent, port: %s, timeout: 50ms, real_servers: [127.0.0.1]}
  - {name: babbling, port: %s, real_servers: [127.0.0.1]}
  - {name: gone, port: %s, real_servers: [127.0.0.1]}
  - {name: none, real_servers: []}
routes: [{path: /silent, pool: silent}, {path: /babbling, pool: babbling}, {path: /gone, pool: gone}, {path: /none, pool: none}]
`, silent, babbling, free(t)))
	c := nettest.Dial(t, at)
	r := bufio.NewReader(c)
	for _, row := range []struct {
		target string
		status int
		ends   bool
	}{
		{"/other", 404, false}, {"/silent", 504, false}, {"/babbling", 502, false}, {"/gone", 502, false}, {"/none", 503, false}, {"/a b", 400, true},
	} {
		fmt.Fprintf(c, "GET %s HTTP/1.1\r\nHost: a\r\n\r\n", row.target)
		res, err := http.ReadResponse(r, nil)
		if err != nil {
			t.Fatalf("%s: %v", row.target, err)
		}
		body, err := io.ReadAll(res.Body)
		if want := fmt.Sprintf("%d %s: ", row.status, http.StatusText(row.status)); err != nil || res.StatusCode != row.status || !strings.HasPrefix(string(body), want) || res.Close != row.ends {
			t.Errorf("%s: got %d, %q, %v, closed: %v", row.target, res.StatusCode, body, err, res.Close)
		}
	}
	if _, err := r.ReadByte(); err != io.EOF {
		t.Errorf("after an invalid request: %v", err)
	}
}

// An invalid request gets a response with a body, even if the previous request was HEAD.
func TestInvalidRequestAfterHEAD(t *testing.T) {
	_, at := serve(t, "distributor: {threads: 1, socket: ''}\nlisteners: [{address: 127.0.0.1, port: PORT}]\nroutes: [{answer: 204}]")
	c := sendRaw(t, at, "HEAD / HTTP/1.1\r\nHost: a\r\n\r\nGET /a b HTTP/1.1\r\nHost: a\r\n\r\n")
	r := bufio.NewReader(c)
	if res, err := http.ReadResponse(r, &http.Request{Method: "HEAD"}); err != nil || res.StatusCode != 204 {
		t.Fatalf("got %v, %v", res, err)
	}
	res, err := http.ReadResponse(r, nil)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := io.ReadAll(res.Body); err != nil || !strings.HasPrefix(string(got), "400 ") {
		t.Errorf("got %q, %v", got, err)
	}
}

// A header that has exactly the size limit is read further, until it is complete or too large.
func TestHeaderAtTheSizeLimit(t *testing.T) {
	t.Parallel()
	_, at := serve(t, "distributor: {threads: 1, socket: ''}\nlisteners: [{address: 127.0.0.1, port: PORT}]\nroutes: [{answer: 204}]")
	c := nettest.Dial(t, at)
	head := "GET / HTTP/1.1\r\nHost: a\r\nX: "
	for _, piece := range []string{head, strings.Repeat("x", http1.MaxHead-len(head)), "x"} {
		io.WriteString(c, piece)
		time.Sleep(100 * time.Millisecond) // makes the proxy read each part separately
	}
	if res, err := http.ReadResponse(bufio.NewReader(c), nil); err != nil || res.StatusCode != 431 {
		t.Errorf("got %v, %v, want 431", res, err)
	}
}

// An empty line after a body does not count as the beginning of a request, to which the request timeout would apply.
func TestEmptyLineAfterABody(t *testing.T) {
	port := backend(t, func(_ http.ResponseWriter, r *http.Request) { io.Copy(io.Discard, r.Body) })
	_, at := serve(t, strings.Replace(fmt.Sprintf(onePool, "auto", "http", port), "request: 1m", "request: 200ms", 1))
	c := nettest.Dial(t, at)
	r := bufio.NewReader(c)
	for range 2 {
		io.WriteString(c, "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 1\r\n\r\nx\r\n")
		if res, err := http.ReadResponse(r, nil); err != nil || res.StatusCode != 200 {
			t.Fatalf("got %v, %v", res, err)
		}
		time.Sleep(500 * time.Millisecond)
	}
}
