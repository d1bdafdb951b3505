package proxy

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/testutil/nettest"
)

// listenOnSecondAddress listens on 127.0.0.2. Connections to the same port of 127.0.0.1 are refused, or time out if silent is true.
func listenOnSecondAddress(t *testing.T, silent bool, serve func(*net.TCPConn)) (port string) {
	t.Helper()
	port = free(t)
	nettest.Serve(t, "tcp", "127.0.0.2:"+port, func(c net.Conn) { serve(c.(*net.TCPConn)) })
	if !silent {
		return port
	}
	at, err := netip.ParseAddrPort("127.0.0.1:" + port)
	if err != nil {
		t.Fatal(err)
	}
	socket := func() int {
		fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { unix.Close(fd) })
		return fd
	}
	deaf, fd := &unix.SockaddrInet4{Port: int(at.Port()), Addr: at.Addr().As4()}, socket()
	if err := errors.Join(unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1), unix.Bind(fd, deaf), unix.Listen(fd, 0)); err != nil {
		t.Fatal(err)
	}
	for range 3 { // no process accepts them; then the backlog is full, and the kernel ignores further SYNs
		if err := unix.Connect(socket(), deaf); err != nil && err != unix.EINPROGRESS {
			t.Fatal(err)
		}
	}
	return port
}

// If a server is unreachable, clients get another one, and no data that they have sent in the meantime is lost.
func TestUnreachableServers(t *testing.T) {
	t.Parallel()
	const size = 8 << 20
	for _, silent := range []bool{false, true} {
		for _, row := range []struct{ name, protocol, head string }{
			{"GET", "http", "GET / HTTP/1.1\r\nHost: a\r\n\r\n"},
			{"POST", "http", fmt.Sprintf("POST / HTTP/1.1\r\nHost: a\r\nContent-Length: %d\r\n\r\n", size)},
			{"POST in chunks", "http", "POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n"},
			{"TCP", "tcp", ""},
			{"TLS", "tls", ""},
		} {
			t.Run(fmt.Sprintf("%s, silent: %v", row.name, silent), func(t *testing.T) {
				cert := certificate(t)
				port := listenOnSecondAddress(t, silent, func(c *net.TCPConn) {
					if row.protocol == "http" {
						q, err := http.ReadRequest(bufio.NewReader(c))
						if err != nil {
							return
						}
						n, _ := io.Copy(io.Discard, q.Body)
						got := fmt.Sprint(n)
						fmt.Fprintf(c, "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: %d\r\n\r\n%s", len(got), got)
						return
					}
					var d duplex = c
					if row.protocol == "tls" {
						d = tls.Server(c, &tls.Config{Certificates: []tls.Certificate{cert}})
					}
					b, _ := io.ReadAll(d)
					d.Write(b)
					d.CloseWrite()
				})
				_, at := serve(t, fmt.Sprintf(`
distributor: {threads: 1, socket: ""}
timeouts: {drain: 1s}
listeners: [{address: 127.0.0.1, port: PORT, protocol: %s}]
pools: [{name: a, port: %s, max_fails: 0, balance: roundrobin, connect_timeout: 100ms, real_servers: [127.0.0.1, 127.0.0.2]}]
routes: [{pool: a}]
`, row.protocol, port))
				for range 4 { // every second one is first sent to the unreachable server
					c := nettest.Dial(t, at)
					if row.protocol != "http" {
						var d duplex = c
						if row.protocol == "tls" {
							d = tls.Client(c, &tls.Config{InsecureSkipVerify: true})
						}
						io.WriteString(d, "hello")
						d.CloseWrite()
						if got, err := io.ReadAll(d); string(got) != "hello" {
							t.Fatalf("got %q, %v", got, err)
						}
						continue
					}
					go func() {
						io.WriteString(c, row.head)
						piece := make([]byte, 64<<10)
						switch row.name {
						case "POST":
							for range size / len(piece) {
								c.Write(piece)
							}
						case "POST in chunks":
							for range size / len(piece) {
								c.Write(append(append([]byte("10000\r\n"), piece...), "\r\n"...))
							}
							io.WriteString(c, "0\r\n\r\n")
						}
					}()
					res, err := http.ReadResponse(bufio.NewReader(c), nil)
					if err != nil {
						t.Fatal(err)
					}
					want := "0"
					if row.name != "GET" {
						want = fmt.Sprint(size)
					}
					if got, err := io.ReadAll(res.Body); res.StatusCode != 200 || string(got) != want {
						t.Fatalf("got %d %q, %v", res.StatusCode, got, err)
					}
				}
			})
		}
	}
}

// A connection is closed after several servers were unreachable.
func TestAllServersUnreachable(t *testing.T) {
	t.Parallel()
	port := free(t)
	p, at := serve(t, fmt.Sprintf(`
distributor: {threads: 1, socket: ""}
timeouts: {drain: 1s}
listeners: [{address: 127.0.0.1, port: PORT, protocol: tcp}]
pools: [{name: a, port: %s, max_fails: 0, queue: 0, real_servers: [127.0.0.1, 127.0.0.2, 127.0.0.3, 127.0.0.4]}]
routes: [{pool: a}]
`, port))
	c, err := dial(at)
	if err == nil {
		defer c.Close()
		c.SetDeadline(time.Now().Add(20 * time.Second))
		if _, err := c.Read(make([]byte, 1)); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("got %v, want EOF", err)
		}
	} else if !errors.Is(err, unix.ECONNRESET) { // the reset can arrive before dial returns
		t.Fatal(err)
	}
	if r := p.Stats().Read(); r.Retried != attempts-1 || r.Refused["unreachable"] != 1 {
		t.Errorf("%d retries, %v refused", r.Retried, r.Refused)
	}
}

// Data after a large response must not be interpreted as the next response.
func TestDataAfterALargeResponse(t *testing.T) {
	t.Parallel()
	const size, tail = 4 << 20, 1000
	rest := make(chan struct{})
	port := listen(t, func(c *net.TCPConn) {
		for r := bufio.NewReader(c); ; {
			q, err := http.ReadRequest(r)
			if err != nil {
				return
			}
			if q.URL.Path != "/large" {
				io.WriteString(c, "HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\nnext")
				continue
			}
			fmt.Fprintf(c, "HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n", size)
			c.Write(make([]byte, size-tail))
			<-rest
			io.WriteString(c, strings.Repeat("x", tail)+"HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\nevil")
		}
	})
	_, at := serve(t, fmt.Sprintf(onePool, "auto", "http", port))
	c := sendRaw(t, at, "GET /large HTTP/1.1\r\nHost: a\r\n\r\nGET /next HTTP/1.1\r\nHost: a\r\n\r\n")
	r := bufio.NewReader(c)
	res, err := http.ReadResponse(r, nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := io.CopyN(io.Discard, res.Body, size-tail); err != nil {
		t.Fatal(err)
	}
	close(rest)
	if got, err := io.ReadAll(res.Body); err != nil || !bytes.Equal(got, bytes.Repeat([]byte("x"), tail)) {
		t.Fatalf("got %d bytes, %v", len(got), err)
	}
	if res, err = http.ReadResponse(r, nil); err != nil {
		t.Fatal(err)
	}
	if got, err := io.ReadAll(res.Body); string(got) != "next" {
		t.Errorf("got %q, %v", got, err)
	}
}

// The same timeout applies after a large part of a response as after a small one.
func TestPausesAfterLargeChunks(t *testing.T) {
	port := listen(t, func(c *net.TCPConn) {
		if _, err := http.ReadRequest(bufio.NewReader(c)); err != nil {
			return
		}
		io.WriteString(c, "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n100000\r\n")
		c.Write(make([]byte, 1<<20))
		time.Sleep(time.Second)
		io.WriteString(c, "\r\n4\r\nlast\r\n0\r\n\r\n")
		io.Copy(io.Discard, c)
	})
	_, at := serve(t, strings.Replace(fmt.Sprintf(onePool, "auto", "http", port), "drain: 2s", "drain: 2s, client: 200ms", 1))
	c := sendRaw(t, at, "GET / HTTP/1.1\r\nHost: a\r\n\r\n")
	res, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := io.ReadAll(res.Body); err != nil || !strings.HasSuffix(string(got), "last") {
		t.Errorf("got %d bytes, %v", len(got), err)
	}
}
