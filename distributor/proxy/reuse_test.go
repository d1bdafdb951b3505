package proxy

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/testutil/nettest"
	"github.com/drover-lb/drover/internal/testutil/polltest"
)

// TestServersThatCloseIdleConnections uses a server that closes each connection after its first response without announcing it. No request
// may be lost or sent twice because of that.
func TestServersThatCloseIdleConnections(t *testing.T) {
	t.Parallel()
	port := listen(t, func(c *net.TCPConn) {
		req, err := http.ReadRequest(bufio.NewReader(c))
		if err != nil {
			return
		}
		b, _ := io.ReadAll(req.Body)
		fmt.Fprintf(c, "HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s", len(b), b)
	})
	_, at := serve(t, fmt.Sprintf(onePool, "auto", "http", port))
	c := nettest.Dial(t, at)
	br := bufio.NewReader(c)
	for i := range 300 {
		fmt.Fprintf(c, "POST /%d HTTP/1.1\r\nHost: a\r\nContent-Length: 3\r\n\r\n%03d", i, i)
		res, err := http.ReadResponse(br, nil)
		if err != nil {
			t.Fatalf("request %d: %v", i, err)
		}
		b, err := io.ReadAll(res.Body)
		// If the server closes the connection while a request is on its way, the proxy cannot know whether it was processed.
		if err != nil || string(b) != fmt.Sprintf("%03d", i) && res.StatusCode != 502 {
			t.Fatalf("request %d: got %d %q and %v", i, res.StatusCode, b, err)
		}
	}
}

// A request that must not be repeated gets no connection that the server is about to close.
func TestConnectionsThatServersCloseSoon(t *testing.T) {
	at := func(since time.Duration) *server { return &server{idle: []*http1Upstream{{since: since}}} }
	srv := at(1000 * time.Millisecond)
	srv.closed(10*time.Millisecond, time.Second)
	srv.closed(3*time.Millisecond, time.Second)
	srv.closed(30*time.Millisecond, time.Second)
	if srv.closesAfter != 3*time.Millisecond {
		t.Errorf("the server closes connections after %v, want the shortest observed time, 3ms", srv.closesAfter)
	}
	if u := srv.reuse(false, 1002*time.Millisecond); u != nil {
		t.Error("a connection was reused after 2 ms of idle time, although the server closes it after 3 ms")
	}
	if u := srv.reuse(true, 1002*time.Millisecond); u == nil {
		t.Error("a repeatable request did not use the idle connection")
	}
	srv.closed(50*time.Millisecond, 2*time.Minute)
	if srv.closesAfter != 50*time.Millisecond {
		t.Errorf("an observation from minutes ago is still in effect: %v", srv.closesAfter)
	}
}

// The server closes only when the next request arrives, so no idle connection is ever seen to close.
func TestPOSTAvoidsConnectionsForOneRequest(t *testing.T) {
	t.Parallel()
	port := listen(t, func(c *net.TCPConn) {
		r := bufio.NewReader(c)
		if _, err := http.ReadRequest(r); err == nil {
			fmt.Fprint(c, "HTTP/1.1 204 No Content\r\n\r\n")
			_, _ = r.ReadByte()
		}
	})
	p, at := serve(t, fmt.Sprintf(fourLoops, localPool("a", port, "")))
	c := nettest.Dial(t, at)
	polltest.Until(t, "all loops know", func() bool {
		getOn(c, "/")
		all := true
		p.workers[0].memory.onEachLoop(func(w *worker) { all = all && w.servers[0][0].singleUse })
		return all
	})
	c = nettest.Dial(t, at)
	for range 5 {
		p.workers[0].memory.onEachLoop(func(w *worker) { w.closeUnused(0) }) // they would outlast cleanupTime on a slow machine
		fmt.Fprint(c, "GET / HTTP/1.1\r\nHost: a\r\n\r\n")
		outcomeOn(c)
		fmt.Fprint(c, "POST / HTTP/1.1\r\nHost: a\r\n\r\n")
		if got := outcomeOn(c); got != "204" {
			t.Fatalf("got %s", got)
		}
	}
}
