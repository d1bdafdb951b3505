package proxy

import (
	"bufio"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/testutil/nettest"
	"github.com/drover-lb/drover/internal/testutil/polltest"
)

const singleRequest = ", single_request: true"

func TestSingleRequestSharesNoConnection(t *testing.T) {
	t.Parallel()
	port := backend(t, func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, r.Close, " ", r.RemoteAddr) })
	_, at := oneLoop(t, "", localPool("single", port, singleRequest)+", "+localPool("kept", port, ""),
		"{path: /kept, pool: kept}, {pool: single}")
	c := nettest.Dial(t, at)
	kept, seen := getOn(c, "/kept"), map[string]bool{}
	for range 3 {
		got := getOn(c, "/")
		if seen[got] || !strings.HasPrefix(got, "200 true") {
			t.Errorf("got %s after %v", got, seen)
		}
		seen[got] = true
	}
	if got := getOn(c, "/kept"); got != kept || !strings.HasPrefix(got, "200 false") {
		t.Errorf("the other pool got %s, and then %s", kept, got)
	}
	var logins [2]string
	for i := range logins {
		fmt.Fprint(c, "GET / HTTP/1.1\r\nHost: a\r\nAuthorization: NTLM a\r\n\r\n")
		logins[i] = outcomeOn(c)
	}
	if logins[0] != logins[1] {
		t.Errorf("an NTLM login was split: %s", logins)
	}
}

// The side that closes first keeps its port in TIME_WAIT.
func TestSingleRequestLetsTheServerCloseFirst(t *testing.T) {
	t.Parallel()
	config := &tls.Config{Certificates: []tls.Certificate{certificate(t)}}
	engines(t, func(t *testing.T, engine string) {
		for _, row := range []struct {
			protocol       string
			notifies, kept bool // the server sends close_notify; it ignores Connection: close
		}{{protocol: "http"}, {protocol: "https"}, {protocol: "https", notifies: true}, {protocol: "http", kept: true}} {
			ended := make(chan error, 1)
			port := listen(t, func(raw *net.TCPConn) {
				c := net.Conn(raw)
				if row.protocol == "https" {
					c = tls.Server(raw, config)
				}
				_, _ = http.ReadRequest(bufio.NewReader(c))
				fmt.Fprint(c, "HTTP/1.1 204 No Content\r\n\r\n")
				if row.notifies {
					_ = c.(*tls.Conn).CloseWrite()
				}
				_ = raw.SetDeadline(time.Now().Add(time.Minute))
				if !row.kept {
					_ = raw.SetDeadline(time.Now().Add(50 * time.Millisecond))
				}
				_, err := io.Copy(io.Discard, raw)
				if errors.Is(err, os.ErrDeadlineExceeded) && !row.kept {
					_, _ = raw.CloseWrite(), raw.SetDeadline(time.Now().Add(time.Minute))
					_, err = io.Copy(io.Discard, raw)
				} else if err == nil {
					err = errors.New("the distributor has closed first")
				}
				ended <- err
			})
			keys := singleRequest
			if row.protocol == "https" {
				keys += ", protocol: https, tls: {verify: false}"
			}
			p, at := serve(t, fmt.Sprintf("{distributor: {threads: 1, socket: '', engine: %s}, timeouts: {drain: 100ms}, routes: [{pool: a}],"+
				"listeners: [{address: 127.0.0.1, port: PORT}], pools: [%s]}", engine, localPool("a", port, keys)))
			if got := getOn(nettest.Dial(t, at), "/"); got != "204" {
				t.Fatalf("%+v: got %s", row, got)
			}
			var want error
			if row.kept {
				want = syscall.ECONNRESET
			}
			if err := <-ended; !errors.Is(err, want) {
				t.Errorf("%+v: the server's connection has ended with %v", row, err)
			}
			polltest.Until(t, "the connection is closed", func() bool {
				closing := 0
				p.workers[0].memory.onEachLoop(func(w *worker) { closing = w.servers[0][0].closing })
				return closing == 0
			})
		}
	})
}

// A port forwarder accepts and closes connections while its application is down.
func TestSingleRequestRepeatsOnlySafeRequests(t *testing.T) {
	t.Parallel()
	var arrivals atomic.Int32
	closes := listen(t, func(c *net.TCPConn) {
		_, _ = http.ReadRequest(bufio.NewReader(c))
		arrivals.Add(1)
	})
	good := backend(t, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "good") })
	for _, row := range []struct {
		method, other, want string
		arrivals            int32
	}{
		{"GET", fmt.Sprintf("{address: '127.0.0.1:%s', backup: true}", good), "200 good", 1},
		{"POST", fmt.Sprintf("{address: '127.0.0.1:%s', backup: true}", good), "502", 1},
		{"GET", "", "502", 2},
	} {
		arrivals.Store(0)
		p, at := oneLoop(t, "", fmt.Sprintf("{name: a%s, real_servers: ['127.0.0.1:%s', %s]}", singleRequest, closes, row.other), "{pool: a}")
		got := outcomeOn(sendRaw(t, at, row.method+" / HTTP/1.0\r\n\r\n"))
		failures := p.Pools()[0].Servers[0].Failures
		if !strings.HasPrefix(got, row.want) || arrivals.Load() != row.arrivals || failures != uint64(row.arrivals) {
			t.Errorf("%+v: got %s after %d arrivals and %d failures", row, got, arrivals.Load(), failures)
		}
	}
}

// An application server kills a worker that exceeds its time limit.
func TestSingleRequestDoesNotRepeatWork(t *testing.T) {
	t.Parallel()
	var arrivals atomic.Int32
	port := listen(t, func(c *net.TCPConn) {
		_, _ = http.ReadRequest(bufio.NewReader(c))
		arrivals.Add(1)
		time.Sleep(minPatience + 100*time.Millisecond) // the work
	})
	_, at := oneLoop(t, "", localPool("a", port, singleRequest), "{pool: a}")
	if got := getOn(nettest.Dial(t, at), "/"); !strings.HasPrefix(got, "502") || arrivals.Load() != 1 {
		t.Errorf("got %s after %d arrivals", got, arrivals.Load())
	}
}
