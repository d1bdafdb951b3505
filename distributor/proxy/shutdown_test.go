package proxy

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/testutil/nettest"
)

// runUntilStopped is like run, but stop returns only when the proxy accepts no more connections.
func runUntilStopped(t *testing.T, file string) (p *Proxy, at string, stop func(), ended <-chan error) {
	t.Helper()
	p, at, cancel, ended := run(t, file)
	return p, at, func() {
		cancel()
		for {
			c, err := net.Dial("tcp", at)
			if err != nil {
				return
			}
			c.Close()
		}
	}, ended
}

const endingFile = `
distributor: {threads: 1, socket: ""}
timeouts: {drain: 30s}
listeners: [{address: 127.0.0.1, port: PORT%s}]
pools: [{name: a, port: %s, real_servers: [127.0.0.1]}]
routes: [{pool: a}]
`

func secureEnding(t *testing.T, port string) string {
	cert, key := certificateFiles(t)
	return fmt.Sprintf(endingFile, fmt.Sprintf(", protocol: https, certificates: [{cert: %s, key: %s}]", cert, key), port)
}

// A response that has begun before the shutdown is completed, even if the configuration changes in the meantime. Its connection is closed
// without waiting for the keep-alive timeout.
func TestShutdownDuringAResponse(t *testing.T) {
	t.Parallel()
	rest := make(chan struct{})
	port := backend(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Length", "9")
		io.WriteString(w, "begin")
		w.(http.Flusher).Flush()
		<-rest
		io.WriteString(w, "ning")
	})
	file := fmt.Sprintf(endingFile, "", port)
	p, at, stop, ended := runUntilStopped(t, file)
	c := nettest.Dial(t, at)
	io.WriteString(c, "GET / HTTP/1.1\r\nHost: a\r\n\r\n")
	r := bufio.NewReader(c)
	res, err := http.ReadResponse(r, nil)
	if err != nil {
		t.Fatal(err)
	}
	stop()
	_, own, _ := net.SplitHostPort(at)
	if err := p.Reload(parse(t, strings.ReplaceAll(file, "PORT", own))); err != nil {
		t.Error(err)
	}
	close(rest)
	if got, err := io.ReadAll(res.Body); string(got) != "beginning" {
		t.Errorf("got %q, %v", got, err)
	}
	if _, err := r.ReadByte(); err != io.EOF {
		t.Errorf("after the response: got %v, want EOF", err)
	}
	awaitEnd(t, ended, 20*time.Second)
}

// stopping shuts down the proxy between the two flights of a client's TLS handshake.
type stopping struct {
	net.Conn
	writes int
	stop   func()
}

func (s *stopping) Write(b []byte) (int, error) {
	if s.writes++; s.writes == 2 {
		s.stop()
	}
	return s.Conn.Write(b)
}

// A client whose TLS handshake is in progress at the shutdown can still send its request.
func TestShutdownDuringAHandshake(t *testing.T) {
	t.Parallel()
	port := backend(t, func(http.ResponseWriter, *http.Request) {})
	for _, protocol := range []string{"http/1.1", "h2"} {
		t.Run(protocol, func(t *testing.T) {
			_, at, stop, _ := runUntilStopped(t, secureEnding(t, port))
			raw := nettest.Dial(t, at)
			get(t, tls.Client(&stopping{Conn: raw, stop: stop}, &tls.Config{InsecureSkipVerify: true, NextProtos: []string{protocol}}))()
		})
	}
}

// An idle HTTP/2 client can still send a request after the shutdown has begun.
func TestShutdownWithAnIdleHTTP2Client(t *testing.T) {
	t.Parallel()
	port := backend(t, func(http.ResponseWriter, *http.Request) {})
	_, at, stop, _ := runUntilStopped(t, secureEnding(t, port))
	raw := nettest.Dial(t, at)
	next := get(t, tls.Client(raw, &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"h2"}}))
	next()
	stop()
	next()
}

// get returns a function that sends a request over c, which must succeed.
func get(t *testing.T, c *tls.Conn) func() {
	t.Helper()
	if err := c.Handshake(); err != nil {
		t.Fatal(err)
	}
	over := &http.Transport{ForceAttemptHTTP2: true, DialTLSContext: func(context.Context, string, string) (net.Conn, error) { return c, nil }}
	return func() {
		t.Helper()
		r, _ := http.NewRequest("GET", "https://a/", nil)
		res, err := over.RoundTrip(r)
		if err != nil {
			t.Fatalf("the request was lost: %v", err)
		}
		if res.Body.Close(); res.StatusCode != 200 {
			t.Errorf("got %s", res.Status)
		}
	}
}

// dialWithSmallBuffer opens a connection with a receive buffer of little more than one segment, and sends a request.
func dialWithSmallBuffer(t *testing.T, at string) *tls.Conn {
	t.Helper()
	small := net.Dialer{Control: func(_, _ string, c syscall.RawConn) error {
		return c.Control(func(fd uintptr) {
			unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_RCVBUF, 4096)
			unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_MAXSEG, 536)
		})
	}}
	c, err := tls.DialWithDialer(&small, "tcp", at, &tls.Config{InsecureSkipVerify: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.NetConn().Close() })
	c.SetDeadline(time.Now().Add(20 * time.Second))
	io.WriteString(c, "GET / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n")
	return c
}

// smallResponse is a response size that fits into the kernel's send buffer, but not into the receive buffer of a narrow connection.
var smallResponse = strings.Repeat("x", 150_000)

// A client that is still reading its response over TLS receives it completely before the process exits.
func TestShutdownDuringATLSResponse(t *testing.T) {
	t.Parallel()
	body, begun := make([]byte, 8<<20), make(chan struct{}) // more than the kernel buffers
	port := backend(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Write(body[:1])
		close(begun)
		w.Write(body[1:])
	})
	_, at, stop, ended := runUntilStopped(t, secureEnding(t, port))
	c := dialWithSmallBuffer(t, at)
	<-begun
	stop()
	select {
	case <-ended:
		t.Error("the proxy has exited before the client received its response")
	case <-time.After(500 * time.Millisecond):
	}
	if res, err := http.ReadResponse(bufio.NewReader(c), nil); err != nil {
		t.Error(err)
	} else if got, err := io.ReadAll(res.Body); err != nil || len(got) != len(body) {
		t.Errorf("got %d bytes, %v", len(got), err)
	}
}

// The timeout for clients that do not read also applies after the event loop has written the whole response.
func TestTimeoutOfATLSClientWithoutReading(t *testing.T) {
	t.Parallel()
	port := backend(t, func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, smallResponse) })
	_, at, _, _ := runUntilStopped(t, strings.Replace(secureEnding(t, port), "drain: 30s", "drain: 1s, client: 100ms", 1))
	if !isReset(t, dialWithSmallBuffer(t, at)) {
		t.Error("the connection is still open")
	}
}
