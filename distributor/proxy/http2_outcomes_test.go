package proxy

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/net/http2"
)

func TestResetsLeaveOtherStreamsOpen(t *testing.T) {
	for _, row := range []struct {
		name   string
		age    time.Duration
		goAway bool
	}{{name: "expired deadlines", age: 150 * time.Millisecond}, {name: "flood", goAway: true}} {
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
				for i := range uint32(240) {
					_ = c.request(id+2*i, "GET", "/", true)
				}
				synchronize()
				time.Sleep(row.age)
				for range 240 {
					_ = c.WriteRSTStream(id, http2.ErrCodeCancel)
					id += 2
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
	port, _ := windowlessServer(t)
	_, at := oneLoop(t, "", localPool("a", port, ", protocol: h2c"), "{pool: a}")
	c := dialFrames(t, at)
	for _, id := range []uint32{1, 3} { // together, they exceed the window of a connection
		_ = c.request(id, "POST", "/", false, "content-length", "48000")
		c.await(t, id)
	}
	for range 3 {
		_ = c.WriteData(1, false, make([]byte, 16_000))
	}
	for i := range 3 {
		_ = c.WriteData(3, i == 2, make([]byte, 16_000))
	}
	if got := c.await(t, 3); got != "204" {
		t.Errorf("got %s", got)
	}
}
