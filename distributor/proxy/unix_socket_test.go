package proxy

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/testutil/nettest"
)

// listenSocket serves h at a Unix socket, and returns its path.
func listenSocket(t testing.TB, h http.Handler) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "s")
	nettest.ServeHTTP(t, path, h)
	return path
}

const socketPool = `
distributor: {threads: 1, socket: "", engine: %s}
timeouts: {drain: 1s}
listeners: [{address: 127.0.0.1, port: PORT}]
pools: [{name: a, %s}]
routes: [{pool: a}]
`

// Servers on Unix sockets receive the same requests as other servers. Bodies of any size are forwarded in both directions.
func TestServersOnUnixSockets(t *testing.T) {
	h := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		sum := sha256.New()
		n, _ := io.Copy(sum, r.Body)
		w.Header().Set("X-Got", fmt.Sprintf("%d %x %s", n, sum.Sum(nil), r.Header.Get("X-Forwarded-Proto")))
		w.Write(bytes.Repeat([]byte("0123456789abcdef"), 1<<18))
	})
	path := listenSocket(t, h)
	for _, engine := range []string{"epoll", "auto"} {
		for _, pool := range []string{
			"real_servers: [unix:" + path + "]",
			"real_servers: [" + path + "], sticky: true",
			"real_servers: [" + path + "], balance: hash, protocol: h2c",
		} {
			_, at := serve(t, fmt.Sprintf(socketPool, engine, pool))
			for _, size := range []int{0, 5, 3 << 20} {
				body := bytes.Repeat([]byte("x"), size)
				res, err := http.Post("http://"+at, "text/plain", bytes.NewReader(body))
				if err != nil {
					t.Fatal(err)
				}
				got, err := io.ReadAll(res.Body)
				res.Body.Close()
				if want := fmt.Sprintf("%d %x http", size, sha256.Sum256(body)); res.Header.Get("X-Got") != want || len(got) != 4<<20 || err != nil {
					t.Errorf("%s: %d: got %d, %q and %d bytes (%v), want %q", pool, size, res.StatusCode, res.Header.Get("X-Got"), len(got), err, want)
				}
			}
			http.DefaultClient.CloseIdleConnections()
		}
	}
}

// Connections of tcp listeners are forwarded completely. If one side ends its stream, the other direction stays open.
func TestConnectionsToUnixSockets(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "s")
	nettest.Serve(t, "unix", path, func(c net.Conn) {
		got, _ := io.ReadAll(c)
		c.Write(got)
	})
	_, at := serve(t, strings.ReplaceAll(fmt.Sprintf(socketPool, "auto", "send_proxy: v1, real_servers: ["+path+"]"), "port: PORT", "port: PORT, protocol: tcp"))
	c := nettest.Dial(t, at)
	sent := bytes.Repeat([]byte("0123456789abcdef"), 1<<16)
	go func() {
		c.Write(sent)
		c.CloseWrite()
	}()
	r := bufio.NewReader(c)
	if line, err := r.ReadString('\n'); !strings.HasPrefix(line, "PROXY TCP4 127.0.0.1 127.0.0.1 ") {
		t.Errorf("got %q, %v", line, err)
	}
	if got, err := io.ReadAll(r); !bytes.Equal(got, sent) {
		t.Errorf("got %d bytes of %d: %v", len(got), len(sent), err)
	}
}

// A missing socket counts as an unreachable server.
func TestMissingUnixSocket(t *testing.T) {
	path := listenSocket(t, echo("a"))
	gone := filepath.Join(t.TempDir(), "gone")
	p, at := serve(t, fmt.Sprintf(socketPool, "auto", "balance: roundrobin, max_fails: 1, real_servers: ["+path+", "+gone+"]"))
	for range 4 {
		res, err := http.Get("http://" + at)
		if err != nil {
			t.Fatal(err)
		}
		io.Copy(io.Discard, res.Body)
		if res.Body.Close(); res.StatusCode != 200 {
			t.Errorf("got %d", res.StatusCode)
		}
	}
	http.DefaultClient.CloseIdleConnections()
	if s := p.Pools()[0].Servers[1]; s.State != "failed" || s.Address != "unix:"+gone {
		t.Errorf("got %+v", s)
	}
}

// While the backlog of a socket is full, requests wait instead of failing.
func TestFullBacklogOfUnixSocket(t *testing.T) {
	path := filepath.Join(t.TempDir(), "s")
	fd, err := unix.Socket(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	if err := unix.Bind(fd, &unix.SockaddrUnix{Name: path}); err != nil {
		t.Fatal(err)
	}
	if err := unix.Listen(fd, 0); err != nil { // one connection, until it is accepted
		t.Fatal(err)
	}
	file := os.NewFile(uintptr(fd), path)
	ln, err := net.FileListener(file)
	file.Close()
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	p, at := serve(t, fmt.Sprintf(socketPool, "auto", "max_fails: 1, queue_timeout: 1m, real_servers: ["+path+"]"))
	const clients = 5
	statuses := make(chan int, clients)
	for range clients {
		go func() {
			res, err := http.Get("http://" + at)
			if err != nil {
				t.Error(err)
				statuses <- 0
				return
			}
			res.Body.Close()
			statuses <- res.StatusCode
		}()
	}
	for p.Pools()[0].Waiting != clients-1 {
		time.Sleep(time.Millisecond)
	}
	go http.Serve(ln, echo("a"))
	for range clients {
		if s := <-statuses; s != 200 {
			t.Errorf("got %d", s)
		}
	}
}
