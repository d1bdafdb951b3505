// Package nettest has servers and addresses for tests.
package nettest

import (
	"context"
	"net"
	"net/http"
	"net/http/httputil"
	"net/netip"
	"net/url"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// Listen returns a listener that is closed at the end of the test.
func Listen(t testing.TB, network, address string) net.Listener {
	t.Helper()
	l, err := net.Listen(network, address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return l
}

// Dial returns a TCP connection that is closed at the end of the test. Its operations fail after a minute.
func Dial(t testing.TB, address string) *net.TCPConn {
	t.Helper()
	c, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	if err := c.SetDeadline(time.Now().Add(time.Minute)); err != nil {
		t.Fatal(err)
	}
	return c.(*net.TCPConn)
}

// Port returns the port of a TCP listener.
func Port(l net.Listener) string {
	_, port, _ := net.SplitHostPort(l.Addr().String())
	return port
}

// Serve listens, runs serve for each connection, and closes the connection afterwards. The end of the test closes all connections.
func Serve(t testing.TB, network, address string, serve func(net.Conn)) net.Listener {
	t.Helper()
	l := Listen(t, network, address)
	var mu sync.Mutex
	open := make(map[net.Conn]bool) // nil after the end of the test
	var serving sync.WaitGroup
	serving.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			mu.Lock()
			if open == nil {
				c.Close()
			} else {
				open[c] = true
			}
			mu.Unlock()
			serving.Go(func() {
				defer c.Close()
				serve(c)
			})
		}
	})
	t.Cleanup(func() {
		l.Close()
		mu.Lock()
		for c := range open {
			c.Close()
		}
		open = nil
		mu.Unlock()
		serving.Wait()
	})
	return l
}

// ServeHTTP serves HTTP/1.1 and HTTP/2 on a Unix socket.
func ServeHTTP(t testing.TB, socket string, h http.Handler) {
	t.Helper()
	s := &http.Server{Handler: h, Protocols: new(http.Protocols)}
	s.Protocols.SetHTTP1(true)
	s.Protocols.SetUnencryptedHTTP2(true)
	go s.Serve(Listen(t, "unix", socket))
	t.Cleanup(func() { s.Close() })
}

// Forward returns a handler that sends each request to a Unix socket, on a connection of its own. It does not send "Connection: close":
// a server that rejects a request would then close at once, and writing the body could fail before the response is read.
func Forward(socket string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		transport := &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", socket)
		}}
		defer transport.CloseIdleConnections()
		proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: "localhost"})
		proxy.Transport = transport
		proxy.ServeHTTP(w, r)
	})
}

// Free returns an address of 127.0.0.1 on which nothing listens, for a program that opens the port itself. Until the end of the test, the
// TCP port is reserved on all addresses, so a test can also use it on 127.0.0.2: a bound socket keeps the kernel from assigning it, and
// allows a listener, as both have SO_REUSEADDR.
func Free(t testing.TB) netip.AddrPort {
	t.Helper()
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { unix.Close(fd) })
	if err := unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1); err != nil {
		t.Fatal(err)
	}
	if err := unix.Bind(fd, &unix.SockaddrInet4{}); err != nil {
		t.Fatal(err)
	}
	a, err := unix.Getsockname(fd)
	if err != nil {
		t.Fatal(err)
	}
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), uint16(a.(*unix.SockaddrInet4).Port))
}

// RefusingUDP returns an address that refuses datagrams until the end of the test. A socket that is connected elsewhere reserves the port.
func RefusingUDP(t testing.TB) string {
	t.Helper()
	c, err := net.Dial("udp", "127.0.0.1:9")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c.LocalAddr().String()
}
