package proxy

import (
	"bytes"
	"fmt"
	"net"
	"runtime"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/nettest"
)

// plainRequests returns a function that sends a request over persistent connections to the proxy and to the server. Client and server do
// not allocate memory.
func plainRequests(t testing.TB) (request func()) {
	response := []byte("HTTP/1.1 200 OK\r\nContent-Length: 2\r\nContent-Type: text/plain\r\n\r\nok")
	ln := nettest.Serve(t, "tcp", "127.0.0.1:0", func(c net.Conn) {
		for b := make([]byte, 4096); ; {
			if n, err := c.Read(b); err != nil || !bytes.HasSuffix(b[:n], []byte("\r\n\r\n")) {
				return
			}
			c.Write(response)
		}
	})
	port := nettest.Port(ln)
	_, at := serve(t, fmt.Sprintf("{distributor: {threads: 1, socket: ''}, listeners: [{address: 127.0.0.1, port: PORT}], pools: [{name: a, port: %s, real_servers: [127.0.0.1]}], routes: [{path: /x, answer: 404}, {pool: a}]}", port))
	c := nettest.Dial(t, at)
	get := []byte("GET /a HTTP/1.1\r\nHost: www.example.com\r\nUser-Agent: test\r\nAccept: */*\r\n\r\n")
	b := make([]byte, 4096)
	return func() {
		if _, err := c.Write(get); err != nil {
			t.Fatal(err)
		}
		for n := 0; !bytes.HasSuffix(b[:n], []byte("\r\n\r\nok")); {
			more, err := c.Read(b[n:])
			if n += more; err != nil {
				t.Fatal(err)
			}
		}
	}
}

// Unused features cost no memory. BenchmarkRequest measures the time.
func TestPlainRequestsAllocateNothing(t *testing.T) {
	request := plainRequests(t)
	request()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	const n = 1000 // the runtime also allocates a little in the background
	for range n {
		request()
	}
	runtime.ReadMemStats(&after)
	if got := after.Mallocs - before.Mallocs; got > n/2 {
		t.Errorf("%d requests cost %d allocations", n, got)
	}
}

func BenchmarkRequest(b *testing.B) {
	request := plainRequests(b)
	request()
	b.ReportAllocs()
	for b.Loop() {
		request()
	}
}
