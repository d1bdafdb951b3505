//go:build soak && kernel

package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/testutil/certtest"
	"github.com/drover-lb/drover/internal/testutil/daemontest"
	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// startLimited starts the distributor in a new control group with 256 MB, whose directory it returns.
func (x *installation) startLimited() string {
	t := x.t
	if _, err := os.Stat("/sys/fs/cgroup/cgroup.controllers"); err != nil {
		if err := syscall.Mount("none", "/sys/fs/cgroup", "cgroup2", 0, ""); err != nil {
			t.Fatal(err)
		}
	}
	group, err := os.MkdirTemp("/sys/fs/cgroup", "test")
	if err != nil {
		t.Fatal(err)
	}
	for _, setting := range [][2]string{{"../cgroup.subtree_control", "+memory"}, {"memory.max", "256000000"}} {
		if err := os.WriteFile(filepath.Join(group, setting[0]), []byte(setting[1]), 0); err != nil {
			t.Fatal(err)
		}
	}
	cmd := exec.Command("sh", "-c", `echo $$ >"$0/cgroup.procs" && exec "$@"`, group, x.program, "--config", x.file)
	cmd.Env = append(os.Environ(), asDaemon+"=1")
	daemontest.Start(t, cmd, (*exec.Cmd).Start).Ready()
	t.Cleanup(func() { _ = cmd.Process.Kill() })
	return group
}

func dialerFrom(host byte) *net.Dialer {
	return &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, host)}, Timeout: time.Minute}
}

// largeResponses serves as many bytes as the path specifies. They compress to about half.
func largeResponses() http.Handler {
	content := make([]byte, 1<<20)
	for i := range content {
		content[i] = 'a' + byte(rand.IntN(16))
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/unread" {
			<-r.Context().Done()
			return
		}
		_, _ = io.Copy(io.Discard, r.Body)
		n, _ := strconv.Atoi(filepath.Base(r.URL.Path))
		w.Header().Set("Content-Length", strconv.Itoa(n))
		w.Header().Set("Content-Type", "text/plain")
		for err := error(nil); n > 0 && err == nil; n -= len(content) {
			_, err = w.Write(content[:min(n, len(content))])
		}
	})
}

// The worst clients neither end a distributor with 256 MB and four loops, nor cause an error for an ordinary client or a steady download.
//
//test:soak-distributor
func TestMemoryCap(t *testing.T) {
	t.Run("HTTP1", func(t *testing.T) { testMemoryCap(t, false) })
	t.Run("HTTP2", func(t *testing.T) { testMemoryCap(t, true) })
}

func testMemoryCap(t *testing.T, http2 bool) {
	const download = "GET /100000000 HTTP/1.1\r\nHost: a\r\n"
	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: 1 << 15, Max: 1 << 15}); err != nil {
		t.Fatal(err)
	}
	// The sockets of the clients and the server must not exhaust the limit that they share with the distributor.
	if err := os.WriteFile("/proc/sys/net/ipv4/tcp_mem", []byte("400000 400000 400000"), 0); err != nil {
		t.Fatal(err)
	}
	// User-mode Linux needs a mapping of the host for almost each page of this process, and vm.max_map_count limits them.
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(300 << 20))
	insecure := &tls.Config{InsecureSkipVerify: true}
	for _, row := range []struct {
		name    string
		n       int
		secure  bool
		request string // "": an HTTP/2 stream that is not read
	}{
		{"stalled downloads", 1000, false, download + "\r\n"},
		{"stalled downloads over TLS", 1000, true, download + "\r\n"},
		{"stalled compressed downloads", 300, false, download + "Accept-Encoding: gzip\r\n\r\n"},
		{"stalled HTTP/2 downloads", 1000, true, ""},
		{"paused buffered uploads", 60, false,
			"POST /buffered/1 HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\nf00000\r\n" + strings.Repeat("x", 9_000_000)},
		{"uploads that the server does not read", 200, false,
			"POST /unread HTTP/1.1\r\nHost: a\r\nContent-Length: 100000000\r\n\r\n" + strings.Repeat("x", 9_000_000)},
		{"incomplete headers", 3000, true, "GET / HTTP/1.1\r\nCookie: " + strings.Repeat("x", 60_000)},
	} {
		t.Run(row.name, func(t *testing.T) {
			debug.FreeOSMemory()
			x, server := install(t), httptest.NewUnstartedServer(largeResponses())
			server.Config.ConnState = func(c net.Conn, _ http.ConnState) { _ = c.(*net.TCPConn).SetWriteBuffer(64 << 10) }
			server.Start()
			defer server.CloseClientConnections()
			cert, key := filepath.Join(t.TempDir(), "site.pem"), filepath.Join(t.TempDir(), "site.key")
			certtest.Write(t, new(certtest.New(t, &x509.Certificate{DNSNames: []string{"a"}}, nil)), cert, key)
			filetest.Replace(t, x.file, fmt.Sprintf(`{distributor: {threads: 4, socket: %s}, http: {listen: ''},
				timeouts: {client: 10m, request: 10m}, listeners: [{address: 127.0.0.1, port: %d},
				{address: 127.0.0.1, port: %d, protocol: https, certificates: [{cert: %s, key: %s}]}],
				pools: [{name: a, real_servers: ['%[6]s']}, {name: b, buffer_requests: true, real_servers: ['%[6]s']}],
				routes: [{path: /buffered, pool: b}, {compression: {min_size: 0}, pool: a}]}`,
				x.socket, x.web.Port(), x.tcp.Port(), cert, key, server.Listener.Addr()))
			group := x.startLimited()
			complete := steadyDownloads(t, "https://"+x.tcp.String(), insecure, http2)
			stop := ordinaryClient(t, "https://"+x.tcp.String(), insecure)
			multiplexed := &http.Transport{
				DialContext: dialerFrom(3).DialContext, TLSClientConfig: insecure.Clone(), ForceAttemptHTTP2: true, DisableCompression: true,
				HTTP2: &http.HTTP2Config{MaxReceiveBufferPerStream: 64 << 10},
			}
			for range row.n {
				if row.request == "" {
					ctx, cancel := context.WithCancel(t.Context())
					impatience := time.AfterFunc(200*time.Millisecond, cancel) // the transport repeats a refused stream for a minute
					r, _ := http.NewRequestWithContext(ctx, "GET", "https://"+x.tcp.String()+"/100000000", nil)
					if res, err := multiplexed.RoundTrip(r); err == nil {
						t.Cleanup(func() { _ = res.Body.Close() })
					}
					impatience.Stop()
					continue
				}
				c, err := dialerFrom(3).Dial("tcp", map[bool]string{false: x.web.String(), true: x.tcp.String()}[row.secure])
				if err != nil {
					t.Error(err)
					break
				}
				defer func() { _ = c.Close() }()
				sender := c
				if row.secure {
					secured := tls.Client(c, insecure)
					sender, _ = secured, secured.Handshake()
				}
				_ = c.SetDeadline(time.Now().Add(200 * time.Millisecond))
				_, _ = io.WriteString(sender, row.request) // the distributor may refuse it
			}
			stop()
			t.Log(regexp.MustCompile(`(?m)^(anon|sock|kernel) .*`).FindAllString(filetest.Read(t, group+"/memory.stat"), -1))
			complete()
			events, peak := filetest.Read(t, group+"/memory.events"), filetest.Read(t, group+"/memory.peak")
			t.Logf("peak %s%s", peak, events)
			if !strings.Contains(events, "oom_kill 0") {
				t.Error("the kernel has killed the distributor")
			}
		})
	}
}

// A few clients that fill the budget with slow downloads are refused further ones. Those that have begun complete, and others are served.
//
//test:soak-distributor
func TestFewReadersFillTheBudget(t *testing.T) {
	const size = 2 << 20
	if err := os.WriteFile("/proc/sys/net/ipv4/tcp_mem", []byte("400000 400000 400000"), 0); err != nil {
		t.Fatal(err)
	}
	x, server, begin := install(t), httptest.NewUnstartedServer(nil), make(chan struct{})
	body := make([]byte, size)
	server.Config.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/large" { // all are admitted before any needs memory
			_ = http.NewResponseController(w).Flush()
			<-begin
			_, _ = w.Write(body)
		}
	})
	server.Config.ConnState = func(c net.Conn, _ http.ConnState) { _ = c.(*net.TCPConn).SetWriteBuffer(64 << 10) }
	server.Start()
	defer server.CloseClientConnections()
	filetest.Replace(t, x.file, fmt.Sprintf(`{distributor: {threads: 4, socket: %s}, http: {listen: ''}, routes: [{pool: a}],
		listeners: [{address: 127.0.0.1, port: %d}], pools: [{name: a, timeout: 10m, real_servers: ['%s']}]}`,
		x.socket, x.web.Port(), server.Listener.Addr()))
	group := x.startLimited()
	get := func(host int, path string) *http.Response {
		client := http.Client{Transport: &http.Transport{DialContext: dialerFrom(byte(host)).DialContext, DisableKeepAlives: true}}
		res, err := client.Get("http://" + x.web.String() + path)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = res.Body.Close() })
		return res
	}
	var readers sync.WaitGroup
	defer readers.Wait()
	hurry, stop := context.WithCancel(t.Context())
	defer stop()
	for i := range 800 {
		res := get(10+i%5, "/large")
		readers.Go(func() {
			for range 32 {
				if _, err := io.CopyN(io.Discard, res.Body, size/32); err != nil {
					t.Errorf("download %d: %v", i, err)
					return
				}
				select {
				case <-hurry.Done():
				case <-time.After(10 * time.Second):
				}
			}
		})
	}
	t.Cleanup(func() { t.Log(filetest.Read(t, group+"/memory.peak"), filetest.Read(t, group+"/memory.events")) })
	close(begin)
	for refused, deadline := 0, time.Now().Add(2*time.Minute); refused < 50; time.Sleep(200 * time.Millisecond) {
		if get(10, "/").StatusCode == http.StatusServiceUnavailable {
			refused++
		}
		if res := get(2, "/"); res.StatusCode != http.StatusOK || time.Now().After(deadline) {
			t.Fatalf("another client got %s, after %d refusals of a reader", res.Status, refused)
		}
	}
	t.Log(regexp.MustCompile(`(?m)^(anon|sock|kernel) .*`).FindAllString(filetest.Read(t, group+"/memory.stat"), -1))
}

// ordinaryClient sends requests with large headers and bodies until the returned function is called, and 50 more. All must succeed.
func ordinaryClient(t *testing.T, origin string, config *tls.Config) (stop func()) {
	tr := &http.Transport{DialContext: dialerFrom(2).DialContext, TLSClientConfig: config, DisableCompression: true}
	client, done := &http.Client{Transport: tr, Timeout: time.Minute}, make(chan struct{})
	var sender sync.WaitGroup
	sender.Go(func() {
		for i, left := 0, 50; left > 0; i++ {
			r, _ := http.NewRequest("POST", origin+"/buffered/300000", io.MultiReader(strings.NewReader(strings.Repeat("x", 100_000))))
			r.Header.Set("Cookie", strings.Repeat("x", 16_000))
			r.Close = i%4 == 0
			res, err := client.Do(r)
			if err == nil {
				_, err = io.Copy(io.Discard, res.Body)
				_ = res.Body.Close()
			}
			if err != nil || res.StatusCode != http.StatusOK {
				t.Errorf("request %d of the ordinary client: %v, %v", i, res, err)
				return
			}
			select {
			case <-done:
				left--
			case <-time.After(50 * time.Millisecond):
			}
		}
	})
	return func() { close(done); sender.Wait() }
}

// steadyDownloads starts 1,000 downloads, each from its own address. They read slowly until the returned function is called.
// All must complete.
func steadyDownloads(t *testing.T, origin string, config *tls.Config, http2 bool) (complete func()) {
	const downloads, step = 1000, 16 << 10
	var readers sync.WaitGroup
	var failures atomic.Int32
	fail := func(i int, why ...any) {
		if failures.Add(1) <= 5 {
			t.Errorf("download %d: %v", i, why)
		}
	}
	hurry := make(chan struct{})
	for i := range downloads {
		size := int64(512 << 10)
		if i < 20 { // the kernel still grows their buffers
			size = 16 << 20
		}
		dialer := &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 1, byte(i/250), byte(i%250+1))}}
		dialer.Control = func(_, _ string, c syscall.RawConn) error {
			return c.Control(func(fd uintptr) { _ = syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_RCVBUF, step) })
		}
		// The socket is read slowly, as behind a slow link. The windows of HTTP/2 stay open.
		dial := func(_ context.Context, network, address string) (net.Conn, error) {
			c, err := dialer.Dial(network, address)
			return &slowLink{Conn: c, step: step, left: 2 * step, hurry: hurry}, err
		}
		tr := &http.Transport{DialContext: dial, TLSClientConfig: config.Clone(), ForceAttemptHTTP2: http2, DisableCompression: true}
		res, err := (&http.Client{Transport: tr, Timeout: 10 * time.Minute}).Get(fmt.Sprint(origin, "/", size))
		if err != nil {
			fail(i, err)
			continue
		}
		readers.Go(func() {
			defer tr.CloseIdleConnections()
			if n, err := io.Copy(io.Discard, res.Body); n != size {
				fail(i, res.Proto, res.Status, n, err)
			}
		})
	}
	return func() {
		close(hurry)
		readers.Wait()
		t.Logf("%d of %d downloads have failed", failures.Load(), downloads)
	}
}

// slowLink pauses after each step of bytes, until hurry is closed.
type slowLink struct {
	net.Conn
	step, left int
	hurry      <-chan struct{}
}

func (c *slowLink) Read(b []byte) (int, error) {
	if c.left <= 0 {
		c.left += c.step
		select {
		case <-c.hurry:
		case <-time.After(3 * time.Second):
		}
	}
	n, err := c.Conn.Read(b)
	c.left -= n
	return n, err
}
