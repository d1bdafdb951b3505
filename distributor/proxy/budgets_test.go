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

	"golang.org/x/net/http2"

	"github.com/drover-lb/drover/distributor/loop"
	"github.com/drover-lb/drover/internal/testutil/polltest"
)

// untilBlocked calls send until the proxy holds redirects for c and no longer reads from any client. It fails if the proxy buffers
// more than limit meanwhile. The calls end when c is closed.
//
// Whether send blocks says nothing about the proxy: the kernel may grow its receive buffer to hold millions of compressed requests.
func untilBlocked(t *testing.T, p *Proxy, c net.Conn, limit int, send func() error) {
	t.Helper()
	_ = c.SetDeadline(time.Time{})
	before := borrowedMemory(p)
	go func() {
		for {
			if err := send(); err != nil {
				return
			}
		}
	}()
	last, idleTurns := uint64(0), 0
	polltest.Until(t, "the proxy no longer reads", func() bool {
		held, answered := borrowedMemory(p), redirectsSent(p)
		if held > limit {
			t.Fatalf("%d bytes are buffered after %d requests", held, answered)
		}
		idleTurns++
		if answered != last || held <= before || readsFromClients(p) {
			last, idleTurns = answered, 0
		}
		return idleTurns > 30 // reading also pauses while received requests wait for their turn
	})
}

func readsFromClients(p *Proxy) bool {
	w, result := p.workers[0], make(chan bool)
	w.Do(func() {
		reads := false
		w.Each(func(h loop.Handler) {
			switch h := h.(type) {
			case *http1Downstream:
				reads = reads || !h.Paused()
			case *http2Session:
				reads = reads || !h.conn.Paused()
			}
		})
		result <- reads
	})
	return <-result
}

func redirectsSent(p *Proxy) (n uint64) {
	for _, route := range p.Stats().Read().Routes {
		n += route.Classes[3]
	}
	return n
}

// A client that sends requests and never reads is no longer read from, also if the responses have no flow control.
func TestClientThatNeverReads(t *testing.T) {
	path := "/" + strings.Repeat("~", 4000)
	p, at := oneLoop(t, "", "", `{redirect: "https://{host}{path}"}`)
	c := sendRaw(t, at, "")
	untilBlocked(t, p, c, 2<<20, func() error {
		_, err := fmt.Fprintf(c, "GET %s HTTP/1.1\r\nHost: a\r\n\r\n", path)
		return err
	})
	h, id := dialFrames(t, at), uint32(1)
	untilBlocked(t, p, h.conn, 4<<20, func() error {
		id += 2
		return h.request(id, "GET", path, true)
	})
	if res, _ := fetch(t, plainClient(t), "http://"+at); res.StatusCode/100 != 3 {
		t.Errorf("another client got %s", res.Status)
	}
	polltest.Until(t, "the gauges show the clients", func() bool {
		u := p.Stats().Usage()
		return u.ClientConnections == 3 && u.Buffered > 0
	})
	_, _ = c.Close(), h.conn.Close()
	polltest.Until(t, "the memory is released", func() bool { return p.Stats().Usage().Buffered == 0 })
}

func endless(w http.ResponseWriter, _ *http.Request) { _, _ = io.Copy(w, zeros{}) }

// Streams do not multiply what a connection may buffer, whether they lack a window or the socket is full.
func TestDownloadsOfStalledStreams(t *testing.T) {
	t.Parallel()
	const streams = 50
	for _, window := range []uint32{0, 1 << 30} {
		p, at := oneLoop(t, "", localPool("a", backend(t, endless), ""), "{pool: a}")
		c := dialFrames(t, at, http2.Setting{ID: http2.SettingInitialWindowSize, Val: window})
		_ = c.WriteWindowUpdate(0, 1<<30)
		for i := range uint32(streams) {
			_ = c.request(2*i+1, "GET", "/", true)
		}
		sent, unchanged := uint64(0), 0
		polltest.Until(t, "the transfers stall", func() bool {
			held, now := borrowedMemory(p), p.Stats().Read().Copied
			if held > 2<<20 {
				t.Fatalf("window %d: %d bytes are buffered", window, held)
			}
			if unchanged++; now != sent || held == 0 || p.Pools()[0].Servers[0].Active < streams {
				sent, unchanged = now, 0
			}
			return unchanged > 10
		})
		_ = c.conn.Close()
	}
}

// When the buffers of a loop are full, the client that holds most is closed.
func TestLargestHolderIsShed(t *testing.T) {
	t.Parallel()
	p, at, _ := busy(t)
	hog, modest := dialFrames(t, at), dialFrames(t, at)
	_ = modest.request(1, "GET", "/", true)
	for id := uint32(1); id < 100; id += 2 {
		_ = hog.request(id, "POST", "/", false)
		_ = hog.WriteData(id, false, make([]byte, 16<<10))
	}
	polltest.Until(t, "the uploads wait", func() bool { return p.Pools()[0].Waiting == 51 && borrowedMemory(p) > 800<<10 })
	usage := func(w *worker) (used, limit int) { return w.Buffered(), 700 << 10 }
	p.workers[0].memory.relieve(shortage{size: memoryHolder.buffered, fair: fairBuffer, usage: usage})
	polltest.Until(t, "only the modest client waits", func() bool { return p.Pools()[0].Waiting == 1 })
	if n, held := p.Stats().Read().Refused["memory_limit"], borrowedMemory(p); n != 1 || held > fairBuffer {
		t.Errorf("%d connections were closed, and %d bytes remain", n, held)
	}
}

// Regular expressions that take long run in the background, with the same result. A later request is served first.
func TestSlowRoutesDoNotStallTheLoop(t *testing.T) {
	t.Parallel()
	var routes strings.Builder
	for i := range 3 { // longer than matchOnLoop, and far from matchInBackground even with the race detector
		fmt.Fprintf(&routes, `{path: {regexp: '(?i)[ab]+\.x%d$'}, answer: 403}, `, i)
	}
	port := backend(t, func(w http.ResponseWriter, r *http.Request) { w.Header().Set("X-Sum", fmt.Sprint(len(r.RequestURI))) })
	_, at := oneLoop(t, "", localPool("a", port, ""), routes.String()+`{path: {regexp: '^/app/(.*)$'}, rewrite: /$1, pool: a}, {answer: 204}`)
	c := dialFrames(t, at)
	_ = c.request(1, "GET", "/app/"+strings.Repeat("a", 12_000), true)
	_ = c.request(3, "GET", "/", true)
	if got := c.await(t, 3) + "," + c.await(t, 1); got != "204,200 x-sum=12001 sensitive=false" {
		t.Errorf("got %s", got)
	}
}

func TestCopiesForASilentMirrorAreDropped(t *testing.T) {
	t.Parallel()
	ended := make(chan struct{})
	silent := listen(t, func(*net.TCPConn) { <-ended })
	defer close(ended)
	app := backend(t, func(_ http.ResponseWriter, r *http.Request) { _, _ = io.Copy(io.Discard, r.Body) })
	p, at := oneLoop(t, "", localPool("a", app, "")+","+localPool("copy", silent, ""), "{pool: a, mirror: copy}")
	const requests, size = 50, maxMirrored
	c := plainClient(t)
	for range requests {
		if res := post(t, c, "http://"+at, size, nil); res.StatusCode != http.StatusOK {
			t.Fatalf("got %s", res.Status)
		}
	}
	if active, dropped := p.Pools()[1].Servers[0].Active, p.Stats().Usage().MirrorsDropped; active != 32 || dropped != requests-32 {
		t.Errorf("%d copies of 1 MiB are active, and %d were dropped", active, dropped)
	}
}

func TestTCPConnectionsWaitInTheQueue(t *testing.T) {
	t.Parallel()
	port := listen(t, func(c *net.TCPConn) { _, _ = io.Copy(c, c) })
	p, at := oneLoop(t, ", protocol: tcp", localPool("a", port, ", max_connections: 1, queue: 1, queue_timeout: 1m"), "{pool: a}")
	first := sendRaw(t, at, "")
	polltest.Until(t, "the first is connected", func() bool { return p.Pools()[0].Servers[0].Active == 1 })
	second := sendRaw(t, at, "second\n")
	polltest.Until(t, "the second waits", func() bool { return p.Pools()[0].Waiting == 1 })
	if c, err := net.Dial("tcp", at); err == nil { // the reset can come that early
		defer c.Close()
	}
	polltest.Until(t, "the third is refused", func() bool { return p.Stats().Read().Refused["queue_full"] == 1 })
	_ = first.Close()
	if got, err := bufio.NewReader(second).ReadString('\n'); got != "second\n" {
		t.Errorf("got %q, %v", got, err)
	}
}
