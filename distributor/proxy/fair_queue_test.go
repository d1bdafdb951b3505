package proxy

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/testutil/polltest"
)

// dialFrom connects from another loopback address, which counts as another client.
func dialFrom(t *testing.T, host byte, at string) net.Conn {
	t.Helper()
	c, err := (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, host)}}).Dial("tcp", at)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	_ = c.SetDeadline(time.Now().Add(time.Minute))
	return c
}

// outcomeOn returns the status and the body of the next response, or "closed".
func outcomeOn(c net.Conn) string {
	res, err := http.ReadResponse(bufio.NewReader(c), nil)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return "timeout"
	} else if err != nil {
		return "closed"
	}
	body, _ := io.ReadAll(res.Body)
	return strings.TrimSpace(fmt.Sprint(res.StatusCode, " ", string(body)))
}

func getOn(c net.Conn, path string) string {
	_, _ = fmt.Fprintf(c, "GET %s HTTP/1.1\r\nHost: a\r\n\r\n", path)
	return outcomeOn(c)
}

// reloadAt applies a file for the listener at, and waits until all loops have it.
func reloadAt(t *testing.T, p *Proxy, at, file string) {
	t.Helper()
	_, port, _ := net.SplitHostPort(at)
	if err := errors.Join(p.Reload(parse(t, strings.ReplaceAll(file, "PORT", port))), p.Ping(t.Context())); err != nil {
		t.Fatal(err)
	}
}

const fourLoops = `{distributor: {threads: 4, socket: ''}, timeouts: {drain: 100ms}, listeners: [{address: 127.0.0.1, port: PORT}],
	pools: [%s], routes: [{pool: a}]}`

func TestClientsTakeTurnsAcrossLoopsAndReloads(t *testing.T) {
	t.Parallel()
	arrived, release := make(chan string, 10), make(chan struct{})
	port := backend(t, func(_ http.ResponseWriter, r *http.Request) {
		arrived <- r.URL.Path[1:]
		<-release
	})
	open := sync.OnceFunc(func() { close(release) })
	defer open()
	file := fmt.Sprintf(fourLoops, localPool("a", port, ", max_connections: 1, queue: 6, queue_timeout: 1m"))
	p, at := serve(t, file)
	send := func(client byte, name string, waiting int) net.Conn {
		c := dialFrom(t, client, at)
		_, _ = fmt.Fprintf(c, "GET /%s HTTP/1.1\r\nHost: a\r\n\r\n", name)
		polltest.Until(t, name+" has arrived", func() bool { s := p.Pools()[0]; return s.Waiting == waiting && s.Servers[0].Active == 1 })
		return c
	}
	send(1, "active", 0)
	var newest net.Conn
	for i := 1; i <= 4; i++ {
		newest = send(1, fmt.Sprint("a", i), i)
	}
	reloadAt(t, p, at, file)
	send(2, "b1", 5)
	send(2, "b2", 6)
	send(3, "c1", 6)
	if got := outcomeOn(newest); !strings.HasPrefix(got, "503") {
		t.Errorf("the newest request of the client with the most places got %s", got)
	}
	if got := outcomeOn(send(2, "b3", 6)); !strings.HasPrefix(got, "503") {
		t.Errorf("a client that would then have the most places got %s", got)
	}
	open()
	for _, want := range strings.Fields("active a1 b1 c1 a2 b2 a3") {
		if got := <-arrived; got != want {
			t.Fatalf("the server got %s, want %s", got, want)
		}
	}
}

func TestWaitingRequestsFollowTheirPool(t *testing.T) {
	t.Parallel()
	release := make(chan struct{})
	defer close(release)
	old := backend(t, func(http.ResponseWriter, *http.Request) { <-release })
	named := func(w http.ResponseWriter, r *http.Request) { _, _ = io.WriteString(w, r.Proto) }
	const keys = ", max_connections: 1, queue_timeout: 1m"
	for _, row := range []struct{ name, pools, want string }{
		{"replaced server", localPool("b", old, "") + "," + localPool("a", backend(t, named), keys), "200 HTTP/1.1"},
		{"other protocol", localPool("a", h2cBackend(t, named), ", protocol: h2c"), "200 HTTP/2.0"},
		{"drained server", "{name: a, port: " + old + ", real_servers: [{address: 127.0.0.1, weight: 0}]}", "503"},
	} {
		t.Run(row.name, func(t *testing.T) {
			p, at := serve(t, fmt.Sprintf(fourLoops, localPool("a", old, keys)))
			sendRaw(t, at, "GET / HTTP/1.1\r\nHost: a\r\n\r\n")
			polltest.Until(t, "the server is busy", func() bool { return p.Pools()[0].Servers[0].Active == 1 })
			c := sendRaw(t, at, "GET / HTTP/1.1\r\nHost: a\r\n\r\n")
			polltest.Until(t, "a request waits", func() bool { return p.Pools()[0].Waiting == 1 })
			reloadAt(t, p, at, fmt.Sprintf(fourLoops, row.pools))
			if got := outcomeOn(c); !strings.HasPrefix(got, row.want) {
				t.Errorf("got %s, want %s", got, row.want)
			}
		})
	}
}

// A connection counts for its server, and is closed with it, even if reloads have removed and restored the server or the pool.
func TestOldConnectionsFollowTheirServer(t *testing.T) {
	t.Parallel()
	port := backend(t, func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	file := fmt.Sprintf(fourLoops, localPool("a", port, ""))
	p, at := serve(t, file)
	c := sendRaw(t, at, "GET / HTTP/1.1\r\nHost: a\r\n\r\n")
	polltest.Until(t, "the server is busy", func() bool { return p.Pools()[0].Servers[0].Active == 1 })
	reloadAt(t, p, at, fmt.Sprintf(fourLoops, localPool("a", "1", "")))
	reloadAt(t, p, at, strings.ReplaceAll(file, ": a", ": b"))
	reloadAt(t, p, at, fmt.Sprintf(fourLoops, localPool("a", port, ", checks: tcp, close_when_down: true")))
	if n := p.Pools()[0].Servers[0].Active; n != 1 {
		t.Errorf("the server has %d active requests, want 1", n)
	}
	p.SetUp()(0, 0, false)
	if got := outcomeOn(c); !strings.HasPrefix(got, "502") {
		t.Errorf("got %s, want 502", got)
	}
}
