package proxy

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/http2"
)

// download returns the size of the rest of a body, and its trailers. It reopens the windows after each frame.
func (p *framePeer) download(t *testing.T, id uint32) (size int, trailers string) {
	t.Helper()
	for {
		f, err := p.ReadFrame()
		if err != nil {
			t.Fatalf("stream %d: %v", id, err)
		}
		if f.Header().StreamID != id {
			continue
		}
		if d, ok := f.(*http2.DataFrame); ok && len(d.Data()) > 0 {
			size += len(d.Data())
			_, _ = p.WriteWindowUpdate(0, uint32(len(d.Data()))), p.WriteWindowUpdate(id, uint32(len(d.Data())))
		}
		if text := describeFrame(f); text != "" || f.Header().Flags.Has(http2.FlagDataEndStream) {
			return size, text
		}
	}
}

// upload sends frames of 16,000 bytes, as the window of the stream allows.
func (p *framePeer) upload(t *testing.T, id uint32, frames int) {
	t.Helper()
	for window := 1<<16 - 1; frames > 0; {
		if window >= 16_000 {
			_ = p.WriteData(id, false, make([]byte, 16_000))
			window, frames = window-16_000, frames-1
			continue
		}
		f, err := p.ReadFrame()
		if err != nil {
			t.Fatalf("stream %d: %v", id, err)
		}
		if u, ok := f.(*http2.WindowUpdateFrame); ok && u.StreamID == id {
			window += int(u.Increment)
		}
	}
}

// The client sends its requests after GOAWAY, as if they had been on their way.
func TestStreamsAfterUpgradeAreRelayed(t *testing.T) {
	t.Parallel()
	const file = `{distributor: {threads: 1, socket: ''}, timeouts: {drain: 100ms},
		listeners: [{address: 127.0.0.1, port: PORT%s}], pools: [%s], routes: [%s]}`
	cancelled := make(chan bool, 1)
	server := h2cBackend(t, func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/wait":
			_ = http.NewResponseController(w).Flush()
			<-r.Context().Done()
			cancelled <- true
		case "/hints":
			w.WriteHeader(http.StatusEarlyHints)
			_, _ = w.Write(make([]byte, 1<<20))
		case "/broken":
			_ = http.NewResponseController(w).Flush()
			panic(http.ErrAbortHandler)
		case "/early":
			http.Error(w, strings.Repeat("x", 99_999), http.StatusRequestEntityTooLarge)
		default:
			n, _ := io.Copy(io.Discard, r.Body)
			_, _ = w.Write(make([]byte, 1<<20))
			w.Header().Set(http.TrailerPrefix+"X-Sum", fmt.Sprint(n, r.Trailer.Get("X-Sum"), r.Header.Get("X-Forwarded-For")))
		}
	})
	cancel := func(leave func(*framePeer)) func(*testing.T, *framePeer) string {
		return func(t *testing.T, c *framePeer) string {
			_ = c.request(3, "GET", "/wait", true)
			defer func() { leave(c); <-cancelled }()
			return c.await(t, 3)
		}
	}
	for _, row := range []struct {
		name, listener string
		client         func(*testing.T, *framePeer) string
		want           string
	}{
		{"bodies and trailers", "", func(t *testing.T, c *framePeer) string {
			_ = c.request(3, "POST", "/", false, "trailer", "x-sum")
			c.upload(t, 3, 64)
			_ = c.headers(3, true, "x-sum", "/")
			status := c.await(t, 3)
			size, trailers := c.download(t, 3)
			return fmt.Sprint(status, " ", size, trailers)
		}, "200 1048576 x-sum=1024000/127.0.0.1 sensitive=false"},
		{"early response", "", func(t *testing.T, c *framePeer) string {
			_ = c.request(3, "POST", "/early", false)
			status := c.await(t, 3)
			size, _ := c.download(t, 3)
			return fmt.Sprint(status, " ", size)
		}, "413 100000"},
		{"early response to a gRPC call", "", func(t *testing.T, c *framePeer) string { // its reset arrives before the client has read it
			_ = c.request(3, "POST", "/early", false, "content-type", "application/grpc")
			status := c.await(t, 3)
			size, _ := c.download(t, 3)
			return fmt.Sprint(status, " ", size, " ", c.await(t, 3))
		}, "413 100000 NO_ERROR"},
		{"interim response", "", func(t *testing.T, c *framePeer) string {
			_ = c.request(3, "GET", "/hints", true)
			interim, status := c.await(t, 3), c.await(t, 3)
			size, _ := c.download(t, 3)
			return fmt.Sprint(interim, " ", status, " ", size)
		}, "103 200 1048576"},
		{"server aborts its response", "", func(t *testing.T, c *framePeer) string {
			_ = c.request(3, "GET", "/broken", true)
			return c.await(t, 3) + " " + c.await(t, 3)
		}, "200 INTERNAL_ERROR"},
		{"client resets its stream", "", cancel(func(c *framePeer) { _ = c.WriteRSTStream(3, http2.ErrCodeCancel) }), "200"},
		{"client disconnects", "", cancel(func(c *framePeer) { _ = c.conn.Close() }), "200"},
		{"successor would refuse the client", ", proxy_from: [127.0.0.1]", func(t *testing.T, c *framePeer) string {
			_ = c.request(3, "GET", "/", true)
			return c.await(t, 3)
		}, "REFUSED_STREAM"},
	} {
		t.Run(row.name, func(t *testing.T) {
			old, at := serve(t, fmt.Sprintf(file, "", "", "{answer: 204}"))
			c := dialFrames(t, at)
			_ = c.request(1, "GET", "/", true)
			c.await(t, 1)
			replaceProxy(t, old, at, fmt.Sprintf(file, row.listener, localPool("a", server, ", protocol: h2c"), "{pool: a}"))
			if f, err := c.ReadFrame(); err != nil || f.Header().Type != http2.FrameGoAway {
				t.Fatalf("got %v and %v, want GOAWAY", f, err)
			}
			c.draining = true
			if got := row.client(t, c); got != row.want {
				t.Errorf("got %s, want %s", got, row.want)
			}
			_ = c.conn.Close()
			<-old.workers[0].ended
			if n := old.workers[0].Buffered(); n != 0 {
				t.Errorf("the replaced process has not freed %d bytes", n)
			}
		})
	}
}

// The current process only learns of progress when the replaced one has emptied its buffer, which can take longer than the timeout.
func TestReplacedProcessTimesRelayedReaders(t *testing.T) {
	t.Parallel()
	const file = `{distributor: {threads: 1, socket: ''}, timeouts: {drain: 100ms, client: %s},
		listeners: [{address: 127.0.0.1, port: PORT}], pools: [%s], routes: [{pool: a}]}`
	pool := localPool("a", h2cBackend(t, func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(make([]byte, 4<<20)) }),
		", protocol: h2c")
	relay := func(t *testing.T, before, after string) *framePeer {
		t.Parallel()
		old, at := serve(t, fmt.Sprintf(file, before, pool))
		c := dialFrames(t, at)
		_ = c.request(1, "HEAD", "/", true)
		c.await(t, 1)
		replaceProxy(t, old, at, fmt.Sprintf(file, after, pool))
		if f, err := c.ReadFrame(); err != nil || f.Header().Type != http2.FrameGoAway {
			t.Fatalf("got %v and %v, want GOAWAY", f, err)
		}
		c.draining = true
		_ = c.request(3, "GET", "/", true)
		return c
	}
	t.Run("slow reader", func(t *testing.T) {
		c := relay(t, "1m", "100ms")
		for range 20 {
			time.Sleep(25 * time.Millisecond)
			_, _ = c.WriteWindowUpdate(0, 1024), c.WriteWindowUpdate(3, 1024)
		}
		c.await(t, 3)
		if size, end := c.download(t, 3); size != 4<<20 {
			t.Errorf("got %d bytes and %q", size, end)
		}
	})
	t.Run("client stops reading", func(t *testing.T) {
		c := relay(t, "1s", "1m")
		for {
			f, err := c.ReadFrame()
			if err != nil {
				t.Fatal(err)
			}
			if r, ok := f.(*http2.RSTStreamFrame); ok && r.StreamID == 3 && r.ErrCode == http2.ErrCodeCancel {
				return
			}
		}
	})
}
