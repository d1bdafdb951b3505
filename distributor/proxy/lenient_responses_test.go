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

	"github.com/drover-lb/drover/internal/testutil/nettest"
)

// With lenient_responses, the invalid responses of old servers are accepted, regardless of how they are split.
func TestLenientResponses(t *testing.T) {
	responses := map[string]string{
		"/lines":   "HTTP/1.1 200 OK\nServer : old\nContent-Length: 5\nContent-Length: 5\n\nhello",
		"/coding":  "HTTP/1.1 200 OK\r\nServer: old\r\nContent-Length: 99\r\nTransfer-Encoding: chunked\r\n\r\n3  \r\nhel\r\n2 \r\nlo\r\n0  \r\n\r\n",
		"/forever": "HTTP/1.1 200 OK\nServer: old\n\nhello",
		"/two":     "HTTP/1.1 200 OK\r\nContent-Length: 5\r\nContent-Length: 4\r\n\r\nhello",
	}
	ln := nettest.Serve(t, "tcp", "127.0.0.1:0", func(c net.Conn) {
		c.(*net.TCPConn).SetNoDelay(true)
		for from := bufio.NewReader(c); ; {
			r, err := http.ReadRequest(from)
			if err != nil {
				return
			}
			text := responses[r.URL.Path]
			if r.URL.RawQuery == "slow" {
				for _, b := range []byte(text) {
					c.Write([]byte{b})
				}
			} else {
				io.WriteString(c, text)
			}
			if r.URL.Path == "/forever" {
				return
			}
		}
	})
	port := nettest.Port(ln)
	for _, lenient := range []bool{true, false} {
		_, at := serve(t, fmt.Sprintf("{distributor: {threads: 1, socket: ''}, timeouts: {drain: 2s}, listeners: [{address: 127.0.0.1, port: PORT}], "+
			"pools: [{name: a, port: %s, real_servers: [127.0.0.1], lenient_responses: %v, max_fails: 0}], routes: [{pool: a}]}", port, lenient))
		c := &http.Client{Timeout: 10 * time.Second}
		defer c.CloseIdleConnections()
		for path := range responses {
			for _, query := range []string{"", "?slow"} {
				want := "200 old hello"
				if !lenient || path == "/two" {
					want = "502 "
				}
				res, err := c.Get("http://" + at + path + query)
				if err != nil {
					t.Errorf("lenient %v: %s: %v", lenient, path, err)
					continue
				}
				b, err := io.ReadAll(res.Body)
				res.Body.Close()
				got := fmt.Sprint(res.StatusCode, " ", res.Header.Get("Server"))
				if res.StatusCode == 200 {
					got += " " + string(b)
				}
				if got != want || err != nil {
					t.Errorf("lenient %v: %s%s: got %q and %v, want %q", lenient, path, query, got, err, want)
				}
			}
		}
	}
}

// Bun's server sends Content-Length as a trailer.
func TestLenientResponsesLoseForbiddenTrailers(t *testing.T) {
	t.Parallel()
	port := listen(t, func(c *net.TCPConn) {
		_, _ = http.ReadRequest(bufio.NewReader(c))
		_, _ = io.WriteString(c, "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nok\r\n0\r\nContent-Length: 0\r\nX-Sum: 1\r\n\r\n")
	})
	for keys, want := range map[string]string{"": "\r\n2\r\nok\r\n", ", lenient_responses: true": "\r\n2\r\nok\r\n0\r\nX-Sum: 1\r\n\r\n"} {
		_, at := oneLoop(t, "", localPool("a", port, keys), "{pool: a}")
		if got := rawExchange(t, at, "GET / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n"); !strings.HasSuffix(got, want) {
			t.Errorf("%q: got %q, want the end %q", keys, got, want)
		}
	}
}
