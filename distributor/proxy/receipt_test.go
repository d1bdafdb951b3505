package proxy

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/testutil/nettest"
)

// vanishingServer counts its requests. vanish makes its last connection drop all packets, as a host does that has lost its power, until
// restore is called. /slow responds after several connect timeouts, and /stream ends its response with the next POST.
func vanishingServer(t *testing.T, secure bool) (port string, requests *atomic.Int32, vanish func() (restore func())) {
	t.Helper()
	var last atomic.Pointer[net.TCPConn]
	requests = new(atomic.Int32)
	posted := make(chan struct{}, 8)
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		if r.URL.Path == "/slow" {
			time.Sleep(3 * maxAckDelay) // the wait is the subject
		}
		if r.Method == http.MethodPost {
			posted <- struct{}{}
		}
		if r.URL.Path == "/stream" {
			_ = http.NewResponseController(w).Flush()
			select {
			case <-posted:
			case <-r.Context().Done():
			}
		}
		n, _ := io.Copy(io.Discard, r.Body)
		fmt.Fprint(w, n)
	}))
	s.Config.Protocols = new(http.Protocols)
	s.Config.Protocols.SetHTTP1(true)
	s.Config.Protocols.SetUnencryptedHTTP2(true)
	s.Config.ConnContext = func(ctx context.Context, c net.Conn) context.Context {
		if inner, ok := c.(interface{ NetConn() net.Conn }); ok {
			c = inner.NetConn()
		}
		last.Store(c.(*net.TCPConn))
		return ctx
	}
	if secure {
		s.StartTLS()
	} else {
		s.Start()
	}
	t.Cleanup(s.Close)
	return nettest.Port(s.Listener), requests, func() func() {
		raw, _ := last.Load().SyscallConn()
		_ = raw.Control(func(fd uintptr) {
			dropAll := &unix.SockFprog{Len: 1, Filter: &unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K}}
			if err := unix.SetsockoptSockFprog(int(fd), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, dropAll); err != nil {
				t.Error(err)
			}
		})
		return func() {
			_ = raw.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_DETACH_FILTER, 0) })
		}
	}
}

func TestRequestOnAReusedConnection(t *testing.T) {
	t.Parallel()
	const size = 8 << 20 // exceeds the buffers of both sockets
	for protocol, keys := range map[string]string{"http": "", "h2c": "", "https": ", tls: {verify: false}"} {
		for name, row := range map[string]struct {
			vanishes      bool
			request, want string
			arrivals      int32
		}{
			"GET to a vanished host":  {true, "GET / HTTP/1.0\r\n\r\n", "200 0", 1},
			"POST to a vanished host": {true, "POST / HTTP/1.0\r\nContent-Length: 1\r\n\r\nx", "502", 0},
			"slow response":           {false, "POST /slow HTTP/1.0\r\n\r\n", "200 0", 1},
			"slow reader": {
				false, fmt.Sprintf("POST /slow HTTP/1.0\r\nContent-Length: %d\r\n\r\n%s", size, make([]byte, size)), fmt.Sprint("200 ", size), 1,
			},
		} {
			t.Run(protocol+"/"+name, func(t *testing.T) {
				t.Parallel()
				port, requests, vanish := vanishingServer(t, protocol == "https")
				_, at := oneLoop(t, "", localPool("a", port, ", timeout: 1h, connect_timeout: 500ms, protocol: "+protocol+keys), "{pool: a}")
				c := nettest.Dial(t, at)
				if got := getOn(c, "/"); got != "200 0" {
					t.Fatalf("got %s", got)
				}
				if row.vanishes {
					vanish()
				}
				_ = c.SetDeadline(time.Now().Add(lossTimeout - time.Second)) // that would end it for HTTP/2
				fmt.Fprint(c, row.request)
				if got := outcomeOn(c); !strings.HasPrefix(got, row.want) || requests.Load()-1 != row.arrivals {
					t.Errorf("got %s, and the server has %d requests", got, requests.Load()-1)
				}
			})
		}
	}
}

// The GET is repeated on another connection, which must not affect the others. The outage exceeds the pool's timeout.
func TestShortOutageOnlyDelays(t *testing.T) {
	t.Parallel()
	for _, protocol := range []string{"http", "h2c"} {
		t.Run(protocol, func(t *testing.T) {
			t.Parallel()
			port, _, vanish := vanishingServer(t, false)
			keys := ", connect_timeout: 1s, protocol: " + protocol
			_, at := oneLoop(t, "", localPool("a", port, keys)+", "+localPool("b", port, keys+", timeout: 1s"), "{path: /post, pool: b}, {pool: a}")
			stream := openStream(t, at)
			if got := getOn(nettest.Dial(t, at), "/"); got != "200 0" {
				t.Fatalf("got %s", got)
			}
			restore := vanish()
			post := sendRaw(t, at, "POST /post HTTP/1.0\r\nContent-Length: 1\r\n\r\nx")
			time.Sleep(100 * time.Millisecond) // with HTTP/1.1, the POST gets the idle connection
			get := sendRaw(t, at, "GET / HTTP/1.0\r\n\r\n")
			time.Sleep(1700 * time.Millisecond) // the outage; the next retransmission follows after the three connect timeouts
			restore()
			got := []string{outcomeOn(get), outcomeOn(post)}
			if rest, err := io.ReadAll(stream); !slices.Equal(got, []string{"200 0", "200 1"}) || string(rest) != "0" {
				t.Errorf("GET and POST got %q, and the stream %q, %v", got, rest, err)
			}
		})
	}
}

func openStream(t *testing.T, at string) io.Reader {
	t.Helper()
	res, err := http.ReadResponse(bufio.NewReader(sendRaw(t, at, "GET /stream HTTP/1.1\r\nHost: a\r\n\r\n")), nil)
	if err != nil {
		t.Fatal(err)
	}
	return res.Body
}

func TestRunningResponseOutlastsAShortConnectTimeout(t *testing.T) {
	t.Parallel()
	port, _, vanish := vanishingServer(t, false)
	_, at := oneLoop(t, "", localPool("a", port, ", connect_timeout: 500ms, protocol: h2c"), "{pool: a}")
	stream := openStream(t, at)
	restore := vanish()
	post := sendRaw(t, at, "POST / HTTP/1.0\r\nContent-Length: 1\r\n\r\nx")
	time.Sleep(5 * time.Second) // the outage, of ten connect timeouts
	restore()
	got := outcomeOn(post)
	if rest, err := io.ReadAll(stream); got != "200 1" || string(rest) != "0" {
		t.Errorf("the POST got %q, and the stream %q, %v", got, rest, err)
	}
}

// A stream would keep the connection open, and the kernel would deliver the POST after its client has got the error.
func TestAbandonedPostResetsTheSharedConnection(t *testing.T) {
	t.Parallel()
	port, requests, vanish := vanishingServer(t, false)
	_, at := oneLoop(t, "", localPool("a", port, ", timeout: 1h, connect_timeout: 500ms, protocol: h2c"), "{pool: a}")
	stream := openStream(t, at)
	restore := vanish()
	got := outcomeOn(sendRaw(t, at, "POST / HTTP/1.0\r\nContent-Length: 1\r\n\r\nx"))
	restore()
	if _, err := io.ReadAll(stream); !strings.HasPrefix(got, "502") || err == nil || requests.Load() != 1 {
		t.Errorf("the POST got %s, the stream ended with %v, and the server has %d requests", got, err, requests.Load())
	}
}

func TestHostVanished(t *testing.T) {
	const s = time.Second
	for name, row := range map[string]struct {
		waited, span, idle time.Duration
		want               bool
	}{
		"before the limit":            {14 * s, 13 * s, s, false},
		"late retransmission ignored": {15 * s, 13 * s, 2 * s, true},
		"next retransmission is due":  {15 * s, 8 * s, 7 * s, false},
		"it has just been sent":       {16 * s, 16 * s, 0, false},
		"earlier data began the wait": {15 * s, 13 * s, 6 * s, true},
		"ICMP keeps the pauses short": {15 * s, 2 * s, s, true},
		"only window probes":          {30 * s, 0, 0, true},
	} {
		if got := hostVanished(5*s, row.waited, row.span, row.idle); got != row.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
