package proxy

import (
	"bufio"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/testutil/nettest"
)

const slowFile = `
distributor: {threads: 2, socket: ""}
timeouts: {request: %s, client: %[1]s, drain: 1s}
listeners: [{address: 127.0.0.1, port: PORT}, {address: 127.0.0.1, port: %[3]s, protocol: tls}]
pools: [{name: app, port: %[2]s, max_fails: 0, real_servers: [127.0.0.1]}]
routes: [{pool: app}]
`

// connectClients starts n clients that connect, send some data and never read. They run in a separate process, because file descriptors are limited
// per process, and stay connected until the test ends.
func connectClients(t *testing.T, at, data string, n int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	t.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, os.Args[0], "-test.run=^TestCrowd$")
	cmd.Env = append(os.Environ(), "CROWD_AT="+at, "CROWD_DATA="+base64.StdEncoding.EncodeToString([]byte(data)), "CROWD_SIZE="+strconv.Itoa(n))
	cmd.Stderr = t.Output()
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		in.Close()
		_, _ = io.Copy(io.Discard, out)
		if err := cmd.Wait(); err != nil {
			t.Error("the clients: ", err)
		}
	})
	if line, err := bufio.NewReader(out).ReadString('\n'); err != nil || line != "all sent\n" {
		t.Fatalf("the clients: %q, %v", line, err)
	}
}

// TestCrowd is the subprocess of connectClients. It exits at the end of its standard input.
func TestCrowd(t *testing.T) {
	n, err := strconv.Atoi(os.Getenv("CROWD_SIZE"))
	if err != nil {
		t.Skip("a part of TestSlowClients")
	}
	data, err := base64.StdEncoding.DecodeString(os.Getenv("CROWD_DATA"))
	if err != nil {
		t.Fatal(err)
	}
	var g sync.WaitGroup
	slots := make(chan struct{}, 64)
	for range n {
		c, err := net.DialTimeout("tcp", os.Getenv("CROWD_AT"), 20*time.Second)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		slots <- struct{}{}
		g.Go(func() {
			defer func() { <-slots }()
			c.SetWriteDeadline(time.Now().Add(20 * time.Second))
			c.Write(data) // the proxy may close the connection before all data is sent
		})
	}
	g.Wait()
	fmt.Println("all sent")
	_, _ = io.Copy(io.Discard, os.Stdin)
}

// Slow and incomplete clients, malicious or not: each of them is disconnected in time and counted with the right reason, their total memory
// is limited, and other clients are served in the meantime.
//
//test:soak-distributor -connections 2500
func TestSlowClients(t *testing.T) {
	body := make([]byte, 16<<20) // more than the kernel buffers for a client that does not read
	port := backend(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/large" {
			w.Write(body)
		}
		io.Copy(io.Discard, r.Body)
	})
	var files unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &files); err != nil {
		t.Fatal(err)
	}
	files.Cur = files.Max
	if err := unix.Setrlimit(unix.RLIMIT_NOFILE, &files); err != nil {
		t.Fatal(err)
	}
	head := "GET / HTTP/1.1\r\nHost: a\r\n"
	field := "X: " + strings.Repeat("x", 1000) + "\r\n"
	record := "\x16\x03\x01\x3f\xfc" + strings.Repeat("x", 16380) // TLS record
	hello := strings.Replace(record, "x", "\x01\x00\xff\x00", 1)[:len(record)]
	for _, row := range []struct {
		name, sends, reason string
		n, descriptors      int // number of clients, and file descriptors per client in this process
	}{
		{"silent", "", "silent", *connections * 4, 1},
		{"half a head", "GET / HTTP/1.1\r\nHost:", "slow_client", *connections * 4, 1},
		{"most of a large head", head + strings.Repeat(field, 60), "slow_client too_large", *connections * 4, 1},
		{"an endless head", head + strings.Repeat(field, 80), "too_large", *connections * 4, 1},
		{"half a body", "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 1000\r\n\r\nhalf", "slow_client", *connections * 4, 3},
		{"most of a large ClientHello, over TLS", hello + record + record, "slow_client too_large", *connections * 4, 1},
		{"no reading", "GET /large HTTP/1.1\r\nHost: a\r\n\r\n", "slow_reader", *connections, 3}, // the kernel buffers megabytes for each
	} {
		t.Run(row.name, func(t *testing.T) {
			n := min(row.n, (int(files.Cur)-200)/row.descriptors)
			secure := free(t)
			timeout := time.Second + time.Duration(n)*time.Millisecond/2 // all clients are connected at the same time
			if row.reason == "too_large" {
				timeout = time.Minute // it must not expire first on a busy host
			}
			p, at := serve(t, fmt.Sprintf(slowFile, timeout, port, secure))
			to := at
			if strings.HasSuffix(row.name, "over TLS") {
				to = "127.0.0.1:" + secure
			}
			counted := func() (sum uint64) {
				for reason, k := range p.Stats().Read().Refused {
					if strings.Contains(row.reason, reason) {
						sum += k
					} else if k > 0 {
						t.Errorf("%d are counted as %s", k, reason)
					}
				}
				return sum
			}
			var before, during runtime.MemStats
			runtime.GC()
			runtime.ReadMemStats(&before)
			connectClients(t, to, row.sends, n)
			runtime.GC()
			runtime.ReadMemStats(&during)
			// 64 MiB per event loop, and 16 KiB per connection: a typical request header, the connection's data structures, and the data of
			// the test.
			grown, most := int64(during.HeapAlloc)-int64(before.HeapAlloc), int64(2*64<<20+n*16<<10)
			if grown > most {
				t.Errorf("%d connections use %d MiB, want at most %d", n, grown>>20, most>>20)
			}
			t.Logf("%d clients, %d of them disconnected, use %d KiB", n, counted(), grown>>10)
			client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: 10 * time.Second}
			for range 20 {
				res, err := client.Get("http://" + at)
				if err != nil {
					t.Fatalf("another client was not served: %v", err)
				}
				res.Body.Close()
			}
			for end := time.Now().Add(60 * time.Second); counted() < uint64(n) && time.Now().Before(end) && !t.Failed(); {
				time.Sleep(50 * time.Millisecond)
			}
			if got := counted(); got != uint64(n) {
				t.Errorf("%d of %d are counted as %s", got, n, row.reason)
			}
		})
	}
}

// Clients that send no valid ClientHello in time are counted with the right reason, too.
func TestNoClientHello(t *testing.T) {
	t.Parallel()
	for sends, reason := range map[string]string{"": "silent", "\x16\x03\x01\x02\x00\x01\x00": "slow_client", "GET / HTTP/1.1\r\n\r\n": "bad_request"} {
		p, at := serve(t, "distributor: {threads: 1, socket: ''}\ntimeouts: {request: 100ms}\n"+
			"listeners: [{address: 127.0.0.1, port: PORT, protocol: tls}]\npools: [{name: app, port: 1, real_servers: [127.0.0.1]}]\nroutes: [{pool: app}]")
		c := nettest.Dial(t, at)
		io.WriteString(c, sends)
		if got, err := io.ReadAll(c); len(got) > 0 || errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("%s: got %q, %v", reason, got, err)
		}
		c.Close()
		if n := p.Stats().Read().Refused; n[reason] != 1 {
			t.Errorf("%q: got %v, want one %s", sends, n, reason)
		}
	}
}
