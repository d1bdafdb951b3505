package proxy

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/testutil/nettest"
	"github.com/drover-lb/drover/internal/testutil/polltest"
)

func TestRequestsWaitForBusyServers(t *testing.T) {
	var now, most atomic.Int32
	release := make(chan struct{})
	port := backend(t, func(w http.ResponseWriter, r *http.Request) {
		for n, old := now.Add(1), most.Load(); n > old && !most.CompareAndSwap(old, n); {
			old = most.Load()
		}
		defer now.Add(-1)
		body, _ := io.ReadAll(r.Body)
		<-release
		w.Write(body)
	})
	_, at := serve(t, fmt.Sprintf(`
distributor: {threads: 2, socket: ""}
listeners: [{address: 127.0.0.1, port: PORT}]
pools: [{name: a, port: %s, max_connections: 2, queue: 10, queue_timeout: 20s, real_servers: [127.0.0.1]}]
routes: [{pool: a}]
`, port))
	const requests = 20
	bodies := strings.Repeat("0123456789abcdef", 10_000)
	statuses := make(chan int, requests)
	var all sync.WaitGroup
	for i := range requests {
		all.Go(func() {
			want := fmt.Sprint(i, bodies[:i*1000])
			res, err := http.Post("http://"+at, "text/plain", strings.NewReader(want))
			if err != nil {
				t.Error(err)
				return
			}
			defer res.Body.Close()
			got, err := io.ReadAll(res.Body)
			if err != nil || res.StatusCode == 200 && string(got) != want {
				t.Errorf("request %d: got %d bytes, %v, want %d", i, len(got), err, len(want))
			}
			statuses <- res.StatusCode
		})
	}
	// Two requests are active and ten wait, so eight are rejected. Then the others are served.
	for range 8 {
		if s := <-statuses; s != 503 {
			t.Fatalf("got %d, want 503 for all requests beyond the queue", s)
		}
	}
	polltest.Until(t, "both active requests have reached the server", func() bool { return now.Load() >= 2 })
	close(release)
	all.Wait()
	close(statuses)
	for s := range statuses {
		if s != 200 {
			t.Errorf("got %d for a queued request", s)
		}
	}
	if n := most.Load(); n != 2 {
		t.Errorf("the server had %d concurrent requests, want 2", n)
	}
}

func TestQueueTimeout(t *testing.T) {
	t.Parallel()
	ended := make(chan struct{})
	port := backend(t, func(w http.ResponseWriter, r *http.Request) { <-ended })
	defer close(ended)
	p, at := serve(t, fmt.Sprintf(`
distributor: {threads: 1, socket: ""}
timeouts: {drain: 1s}
listeners: [{address: 127.0.0.1, port: PORT}]
pools: [{name: a, port: %s, max_connections: 1, queue_timeout: 200ms, real_servers: [127.0.0.1]}]
routes: [{pool: a}]
`, port))
	dial := func() net.Conn {
		c := nettest.Dial(t, at)
		io.WriteString(c, "GET / HTTP/1.1\r\nHost: a\r\n\r\n")
		return c
	}
	dial()
	for p.Pools()[0].Servers[0].Active == 0 {
		time.Sleep(time.Millisecond)
	}
	gone, stays := dial(), dial()
	for p.Pools()[0].Waiting != 2 {
		time.Sleep(time.Millisecond)
	}
	gone.Close()
	res, err := http.ReadResponse(bufio.NewReader(stays), nil)
	if err != nil || res.StatusCode != 503 {
		t.Errorf("got %+v, %v, want 503", res, err)
	}
	polltest.Until(t, "no request waits", func() bool { return p.Pools()[0].Waiting == 0 })
}

// busy starts a proxy with one event loop, whose only server is busy with a request until release is called. Further requests wait.
func busy(t *testing.T) (p *Proxy, at string, release func()) {
	ended := make(chan struct{})
	port := backend(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/first" {
			<-ended
		}
	})
	release = sync.OnceFunc(func() { close(ended) })
	t.Cleanup(release)
	p, at = serve(t, fmt.Sprintf(`
distributor: {threads: 1, socket: ""}
timeouts: {drain: 1s}
listeners: [{address: 127.0.0.1, port: PORT}]
pools: [{name: a, port: %s, max_connections: 1, queue_timeout: 1m, real_servers: [127.0.0.1]}]
routes: [{pool: a}]
`, port))
	sendRaw(t, at, "GET /first HTTP/1.1\r\nHost: a\r\n\r\n")
	for p.Pools()[0].Servers[0].Active == 0 {
		time.Sleep(time.Millisecond)
	}
	return p, at, release
}

// If a queued request turns out to have an invalid body, it fails and leaves the queue.
func TestInvalidBodyOfAQueuedRequest(t *testing.T) {
	t.Parallel()
	p, at, _ := busy(t)
	c := sendRaw(t, at, "POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\nno size\r\n")
	if res, err := http.ReadResponse(bufio.NewReader(c), nil); err != nil || res.StatusCode != 400 {
		t.Errorf("got %v, %v, want 400", res, err)
	}
	if n := p.Pools()[0].Waiting; n != 0 {
		t.Errorf("%d requests wait, want 0", n)
	}
}

// borrowedMemory returns how much memory an event loop has lent to connections.
func borrowedMemory(p *Proxy) int {
	n := make(chan int)
	p.workers[0].Do(func() {
		n <- p.workers[0].Buffered()
	})
	return <-n
}

// While a request waits, the proxy buffers only a limited amount of further data from its client.
func TestWaitingClientIsNotReadFrom(t *testing.T) {
	t.Parallel()
	p, at, _ := busy(t)
	c := sendRaw(t, at, "GET / HTTP/1.1\r\nHost: a\r\n\r\n")
	for p.Pools()[0].Waiting == 0 {
		time.Sleep(time.Millisecond)
	}
	c.SetWriteDeadline(time.Now().Add(2 * time.Second))
	n, _ := io.Copy(c, io.LimitReader(zeros{}, 64<<20))
	if got := borrowedMemory(p); got > 2<<20 {
		t.Errorf("%d of %d sent bytes are buffered", got, n)
	}
}

// Buffers with data after the last request of a connection are released.
func TestDataAfterTheLastRequestIsReleased(t *testing.T) {
	p, at, release := busy(t)
	c := sendRaw(t, at, "GET / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n"+strings.Repeat("x", 10_000))
	for borrowedMemory(p) < 10_000 {
		time.Sleep(time.Millisecond)
	}
	release()
	if res, err := http.ReadResponse(bufio.NewReader(c), nil); err != nil || res.StatusCode != 200 {
		t.Errorf("got %v, %v", res, err)
	}
	polltest.Until(t, "all memory is released", func() bool { return borrowedMemory(p) == 0 })
}
