package proxy

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/testutil/polltest"
)

// requireDualStack skips a test unless a socket on "::" also accepts IPv4 clients.
func requireDualStack(t *testing.T) {
	t.Helper()
	fd, err := unix.Socket(unix.AF_INET6, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Skip("no IPv6:", err)
	}
	defer func() { _ = unix.Close(fd) }()
	if only, _ := unix.GetsockoptInt(fd, unix.IPPROTO_IPV6, unix.IPV6_V6ONLY); only != 0 {
		t.Skip("net.ipv6.bindv6only is set")
	}
}

// replaceProxy starts a successor with the sockets of old, which listens on at, and retires old.
func replaceProxy(t *testing.T, old *Proxy, at, file string) {
	t.Helper()
	dup := func(fd int) int {
		copied, err := unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0)
		if err != nil {
			t.Error(err)
		}
		return copied
	}
	var copies []int
	old.WithSockets(func(fds []int) {
		for _, fd := range fds {
			copies = append(copies, dup(fd))
		}
	})
	_, port, _ := net.SplitHostPort(at)
	next, err := New(parse(t, strings.ReplaceAll(file, "PORT", port)), copies, slog.New(slog.NewTextHandler(t.Output(), nil)))
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan error)
	go func() { ended <- next.Run(ctx) }()
	t.Cleanup(func() {
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	old.Retire(Successor{HandOver: func(fd int, description []byte) error { return next.TakeOver(dup(fd), description) }})
	if err := old.Ping(t.Context()); err != nil {
		t.Fatal(err)
	}
}

func TestIPv4ConnectionFindsItsListener(t *testing.T) {
	t.Parallel()
	const file = `{distributor: {threads: 1, socket: ''}, timeouts: {drain: 100ms}, listeners: [{address: '%s', port: PORT}],
		routes: [{answer: {status: 200, body: %s}}]}`
	for _, row := range []struct {
		name, before, after string
		change              func(t *testing.T, p *Proxy, at, file string)
	}{
		{"upgrade with one address", "127.0.0.1", "127.0.0.1", replaceProxy},
		{"upgrade with all IPv4 addresses", "0.0.0.0", "0.0.0.0", replaceProxy},
		{"upgrade with both families", "::", "::", replaceProxy},
		{"reload to both families", "0.0.0.0", "::", reloadAt},
	} {
		t.Run(row.name, func(t *testing.T) {
			if row.after == "::" {
				requireDualStack(t)
			}
			p, at := serve(t, fmt.Sprintf(file, row.before, "old"))
			c := dialFrom(t, 1, at)
			if got := getOn(c, "/"); got != "200 old" {
				t.Fatalf("the first request got %s", got)
			}
			row.change(t, p, at, fmt.Sprintf(file, row.after, "new"))
			if got := getOn(c, "/"); got != "200 new" {
				t.Errorf("got %s, want 200 new", got)
			}
		})
	}
}

func TestReplacedProcessFollowsTheCurrentOne(t *testing.T) {
	t.Parallel()
	release := make(chan struct{})
	server := func(status int) string {
		return backend(t, func(w http.ResponseWriter, _ *http.Request) { <-release; w.WriteHeader(status) })
	}
	drained, other := "127.0.0.1:"+server(201), "127.0.0.1:"+server(202)
	p, at := oneLoop(t, "", fmt.Sprintf("{name: a, max_connections: 1, queue_timeout: 1m, real_servers: ['%s', '%s']}", drained, other),
		"{pool: a}")
	p.Follow(map[string]int{"a " + drained: 1, "a " + other: 1}, &Decisions{}, false)
	c := dialFrames(t, at)
	_ = c.request(1, "GET", "/", true)
	polltest.Until(t, "the request waits for the connections of the current process", func() bool { return len(p.Awaited()) == 2 })
	p.Follow(nil, &Decisions{Drained: []string{"a " + drained}}, true)
	_ = p.Ping(t.Context())
	_ = c.request(3, "GET", "/", true)
	if got := c.await(t, 3); got != "REFUSED_STREAM" {
		t.Errorf("a new request got %s", got)
	}
	_, _ = c.ReadFrame() // GOAWAY
	close(release)
	if got := c.await(t, 1); got != "202" {
		t.Errorf("the waiting request got %s, want 202 of the server that is not drained", got)
	}
}
