package proxy

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/net/http2"

	"github.com/drover-lb/drover/internal/testutil/polltest"
)

func TestResetsLeaveOtherStreamsOpen(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		name     string
		together uint32 // streams that are opened before the first of them is reset
		age      time.Duration
		goAway   bool
	}{{name: "expired deadlines", together: 240, age: 150 * time.Millisecond}, {name: "flood", together: 1, goAway: true}} {
		t.Run(row.name, func(t *testing.T) {
			release := make(chan struct{})
			slow := backend(t, func(http.ResponseWriter, *http.Request) { <-release })
			_, at := oneLoop(t, "", localPool("a", slow, ", max_connections: 1, queue_timeout: 1m"), "{path: /ping, answer: 204}, {pool: a}")
			c := dialFrames(t, at)
			_ = c.request(1, "GET", "/", true)
			id, goAway := uint32(3), false
			synchronize := func() {
				_ = c.WritePing(false, [8]byte{})
				for f, err := c.ReadFrame(); err == nil && f.Header().Type != http2.FramePing; f, err = c.ReadFrame() {
					goAway = goAway || f.Header().Type == http2.FrameGoAway
				}
			}
			for batch := 0; !goAway && (batch < 6 || row.goAway && batch < 100); batch++ {
				for range 240 / row.together {
					for i := range row.together {
						_ = c.request(id+2*i, "GET", "/", true)
					}
					if row.age > 0 {
						synchronize()
						time.Sleep(row.age)
					}
					for range row.together {
						_ = c.WriteRSTStream(id, http2.ErrCodeCancel)
						id += 2
					}
				}
				synchronize()
			}
			close(release)
			if got := c.await(t, 1); got != "200" || goAway != row.goAway {
				t.Errorf("the open stream got %s; GOAWAY: %v", got, goAway)
			}
		})
	}
}

func TestUnprocessedRequestIsRepeatedOrRefused(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		name         string
		window, size int
		want         string
	}{
		{"small window", 65_535, 3 << 20, "204"},
		{"large window", 1 << 20, 3 << 20, "204"},
		{"more than is kept", 2 << 20, 3 << 20, "503"},
	} {
		t.Run(row.name, func(t *testing.T) {
			var first atomic.Pointer[framePeer]
			received := 0
			port, _ := frameServer(t, func(p *framePeer, f http2.Frame) {
				first.CompareAndSwap(nil, p)
				switch f := f.(type) {
				case *http2.MetaHeadersFrame:
					_ = p.WriteWindowUpdate(0, 1<<30)
					if p != first.Load() {
						_ = p.WriteWindowUpdate(f.StreamID, 1<<30)
					}
				case *http2.DataFrame:
					if p == first.Load() {
						received += len(f.Data())
						if received == row.window {
							_ = p.WriteGoAway(0, http2.ErrCodeNo, nil)
						}
					} else if f.StreamEnded() {
						_ = p.headers(f.StreamID, true, ":status", "204")
					}
				}
			}, http2.Setting{ID: http2.SettingInitialWindowSize, Val: uint32(row.window)})
			_, at := oneLoop(t, "", localPool("a", port, ", protocol: h2c"), "{pool: a}")
			c := sendRaw(t, at, fmt.Sprintf("POST / HTTP/1.1\r\nHost: a\r\nContent-Length: %d\r\n\r\n%s", row.size, make([]byte, row.size)))
			if got := outcomeOn(c); !strings.HasPrefix(got, row.want) {
				t.Errorf("got %s, want %s", got, row.want)
			}
		})
	}
}

func TestSmallUnreadBodiesDoNotStallOthers(t *testing.T) {
	t.Parallel()
	port, _ := windowlessServer(t)
	_, at := oneLoop(t, "", localPool("a", port, ", protocol: h2c"), "{pool: a}")
	var clients []net.Conn
	for range 2 { // together, they exceed the window of a connection
		c := sendRaw(t, at, "POST / HTTP/1.1\r\nHost: a\r\nConnection: close\r\nContent-Length: 48001\r\n\r\n")
		_, _ = c.Read(make([]byte, 1))
		clients = append(clients, c)
	}
	_, _ = clients[0].Write(make([]byte, 48_000))
	_, _ = clients[1].Write(make([]byte, 48_001))
	if got, _ := io.ReadAll(clients[1]); !strings.Contains(string(got), " 204 ") {
		t.Errorf("got %q", got)
	}
}

// Go's server reopens the window of a connection only when the handler reads.
func TestUnreadGRPCBodiesDoNotStallOthers(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		name   string
		unread int
	}{{"one", 1}, {"all other calls of a connection", maxCalls - 1}, {"more than a connection takes", 100}} {
		t.Run(row.name, func(t *testing.T) {
			port := h2cBackend(t, func(w http.ResponseWriter, r *http.Request) {
				w.WriteHeader(http.StatusEarlyHints)
				if r.URL.Path == "/unread" {
					_ = http.NewResponseController(w).Flush()
					<-r.Context().Done()
					return
				}
				_, _ = io.Copy(io.Discard, r.Body)
			})
			p, at := oneLoop(t, "", localPool("a", port, ", protocol: h2c"), "{pool: a}")
			c := dialFrames(t, at)
			_ = c.request(1, "POST", "/", false, "content-type", "application/grpc")
			c.await(t, 1)
			var hogs []net.Conn
			for range row.unread { // all join while the window is still open
				hog := sendRaw(t, at, "POST /unread HTTP/1.1\r\nHost: a\r\nContent-Type: application/grpc\r\nContent-Length: 100000000\r\n\r\n")
				_, _ = hog.Read(make([]byte, 1))
				hogs = append(hogs, hog)
			}
			for _, hog := range hogs {
				go func() { _, _ = hog.Write(make([]byte, max(2<<20/row.unread, 64<<10))) }()
			}
			polltest.Until(t, "the unread bodies wait", func() bool {
				waiting, w := make(chan int), p.workers[0]
				w.Do(func() { waiting <- len(w.servers[0][0].links[0].waiting) })
				return <-waiting >= min(row.unread, 40) // some fit into the window
			})
			for i := range 4 {
				_ = c.WriteData(1, i == 3, make([]byte, 16_000))
			}
			if got := c.await(t, 1); got != "200" {
				t.Errorf("an open call got %s", got)
			}
		})
	}
}

// The server has a stream that never ends, and fails if trailers arrive on that connection.
func TestUnannouncedTrailersBesideLongStream(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		name string
		slow bool
	}{{"body follows at once", false}, {"body follows an interim response", true}} {
		t.Run(row.name, func(t *testing.T) {
			var shared atomic.Pointer[framePeer]
			port, _ := frameServer(t, func(p *framePeer, f http2.Frame) {
				switch h, _ := f.(*http2.MetaHeadersFrame); {
				case h == nil:
				case h.PseudoValue("path") == "/events":
					shared.Store(p)
					_ = p.headers(h.StreamID, false, ":status", "200", "content-type", "text/event-stream")
				case h.StreamEnded():
					_ = p.headers(h.StreamID, true, ":status", "200", "x-sum", fmt.Sprint(p != shared.Load()))
				case row.slow:
					_ = p.headers(h.StreamID, false, ":status", "103")
				}
			})
			_, at := oneLoop(t, "", localPool("a", port, ", protocol: h2c"), "{pool: a}")
			c := dialFrames(t, at)
			_ = c.request(1, "GET", "/events", true)
			c.await(t, 1)
			_ = c.request(3, "POST", "/", false, "content-length", "1")
			if row.slow {
				c.await(t, 3)
			}
			_, _ = c.WriteData(3, false, []byte("x")), c.headers(3, true, "x-sum", "1")
			if got := c.await(t, 3); !strings.HasPrefix(got, "200 x-sum=true") {
				t.Errorf("got %s, want 200 from a connection of its own", got)
			}
		})
	}
}

func TestTrailersOfGRPCCallWaitForOtherRequests(t *testing.T) {
	t.Parallel()
	arrived, release := make(chan bool, 2), make(chan bool)
	port, _ := frameServer(t, func(p *framePeer, f http2.Frame) {
		switch h, _ := f.(*http2.MetaHeadersFrame); {
		case f.Header().Type == http2.FrameData && f.Header().Length > 0:
			arrived <- true
			<-release
			_ = p.headers(1, true, ":status", "204")
		case f.Header().StreamID == 3 && f.Header().Flags.Has(http2.FlagDataEndStream):
			_ = p.headers(3, true, ":status", "200", "x-sum", fmt.Sprint(h != nil))
		}
	})
	_, at := oneLoop(t, "", localPool("a", port, ", protocol: h2c"), "{pool: a}")
	c := dialFrames(t, at)
	_ = c.request(1, "GET", "/", true)
	_ = c.request(3, "POST", "/", false, "content-type", "application/grpc")
	_ = c.WriteData(3, false, []byte("x"))
	<-arrived
	_, _ = c.headers(3, true, "x-sum", "1"), c.WritePing(false, [8]byte{})
	for f, err := c.ReadFrame(); err == nil && f.Header().Type != http2.FramePing; {
		f, err = c.ReadFrame()
	}
	close(release)
	if got := c.await(t, 3); !strings.HasPrefix(got, "200 x-sum=true") {
		t.Errorf("got %s, want 200 for a request with trailers", got)
	}
}

func TestTrailersOfGRPCCallAreNeverDropped(t *testing.T) {
	t.Parallel()
	port, _ := frameServer(t, func(p *framePeer, f http2.Frame) {
		switch h, _ := f.(*http2.MetaHeadersFrame); {
		case h != nil && h.PseudoValue("path") == "/events":
			_ = p.headers(h.StreamID, false, ":status", "200", "content-type", "text/event-stream")
		case h != nil && !h.StreamEnded():
			_ = p.headers(h.StreamID, false, ":status", "103")
		case f.Header().StreamID > 0 && f.Header().Flags.Has(http2.FlagDataEndStream):
			_ = p.headers(f.Header().StreamID, true, ":status", "200", "x-sum", fmt.Sprint(h != nil))
		}
	})
	_, at := oneLoop(t, "", localPool("a", port, ", protocol: h2c, timeout: 2s"), "{pool: a}")
	c := dialFrames(t, at)
	for i, want := range []string{"200", "200 x-sum=true sensitive=false"} { // a gRPC error; the repeated call gets its own connection
		events, post := uint32(4*i+1), uint32(4*i+3)
		_ = c.request(events, "GET", "/events", true)
		c.await(t, events)
		_ = c.request(post, "POST", "/", false, "content-type", "application/grpc")
		c.await(t, post)
		_, _ = c.WriteData(post, false, []byte("x")), c.headers(post, true, "x-sum", "1")
		if got := c.await(t, post); got != want {
			t.Errorf("request %d got %s, want %s", i+1, got, want)
		}
	}
}
