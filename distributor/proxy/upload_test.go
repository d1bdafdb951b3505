package proxy

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/testutil/nettest"
)

// slowReader provides n bytes in pieces, with a pause before each piece.
type slowReader struct {
	n, piece int
	pause    time.Duration
}

func (s *slowReader) Read(b []byte) (int, error) {
	if s.n == 0 {
		return 0, io.EOF
	}
	time.Sleep(s.pause)
	n := min(s.n, s.piece, len(b))
	s.n -= n
	return n, nil
}

// The timeout of a pool applies to the response. A request may take longer, as long as data keeps arriving.
func TestLongRequests(t *testing.T) {
	port := backend(t, func(_ http.ResponseWriter, r *http.Request) {
		if n, err := io.Copy(io.Discard, r.Body); err != nil {
			t.Errorf("the server got %d bytes and %v", n, err)
		}
	})
	_, at := serve(t, fmt.Sprintf(`
distributor: {threads: 1, socket: ""}
timeouts: {drain: 1s}
listeners: [{address: 127.0.0.1, port: PORT}]
pools: [{name: app, port: %s, timeout: 500ms, connect_timeout: 500ms, real_servers: [127.0.0.1]}]
routes: [{pool: app}]
`, port))
	var g sync.WaitGroup
	for _, size := range []int{-1, 1000, 256 << 10} {
		g.Go(func() {
			for range 2 { // over a new connection, and over a reused one
				n := max(size, 1000)
				req, err := http.NewRequest("POST", "http://"+at, &slowReader{n: n, piece: n / 8, pause: 150 * time.Millisecond})
				if err != nil {
					t.Error(err)
					return
				}
				req.ContentLength = int64(size)
				res, err := http.DefaultClient.Do(req)
				if err != nil {
					t.Error(err)
					return
				}
				if res.Body.Close(); res.StatusCode != 200 {
					t.Errorf("%d bytes: got %s", size, res.Status)
				}
			}
		})
	}
	g.Wait()
}

// A server that responds while the request is still being sent may take longer than the client timeout.
func TestLongResponsesDuringRequests(t *testing.T) {
	port := listen(t, func(c *net.TCPConn) {
		if _, err := http.ReadRequest(bufio.NewReader(c)); err != nil {
			return
		}
		io.WriteString(c, "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n")
		for range 10 {
			time.Sleep(100 * time.Millisecond)
			io.WriteString(c, "2\r\nx\n\r\n")
		}
		io.WriteString(c, "0\r\n\r\n")
		io.Copy(io.Discard, c)
	})
	_, at := serve(t, fmt.Sprintf(`
distributor: {threads: 1, socket: ""}
timeouts: {drain: 1s, client: 400ms}
listeners: [{address: 127.0.0.1, port: PORT}]
pools: [{name: app, port: %s, real_servers: [127.0.0.1]}]
routes: [{pool: app}]
`, port))
	c := sendRaw(t, at, "POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n1\r\na\r\n")
	res, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := io.ReadAll(res.Body); err != nil || string(got) != strings.Repeat("x\n", 10) {
		t.Errorf("got %q, %v", got, err)
	}
}

// A request whose body never arrives times out, and so does a request for which the server never sends 100 (Continue).
func TestRequestsWithoutTheirBody(t *testing.T) {
	t.Parallel()
	port := listen(t, func(c *net.TCPConn) { io.Copy(io.Discard, c) })
	p, at := serve(t, fmt.Sprintf(`
distributor: {threads: 1, socket: ""}
timeouts: {drain: 1s, client: 100ms}
listeners: [{address: 127.0.0.1, port: PORT}]
pools: [{name: app, port: %s, timeout: 100ms, real_servers: [127.0.0.1]}]
routes: [{pool: app}]
`, port))
	for _, fields := range []string{"", "Expect: 100-continue\r\n"} {
		c := nettest.Dial(t, at)
		io.WriteString(c, "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 9\r\n"+fields+"\r\n")
		res, err := http.ReadResponse(bufio.NewReader(c), nil)
		if err != nil || res.StatusCode != http.StatusRequestTimeout {
			t.Errorf("%q: got %v, %v", fields, res, err)
		}
	}
	if n := p.Stats().Read().Refused["slow_client"]; n != 2 {
		t.Errorf("%d requests were counted as slow_client", n)
	}
}

// A server that reads a large request slowly but continuously may take longer than the timeout of the pool.
func TestLargeRequestsToSlowServers(t *testing.T) {
	const size, slow = 32 << 20, 20 << 20 // the kernel buffers some of the data
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		got, b := 0, make([]byte, 1<<20)
		for {
			n, err := io.ReadFull(r.Body, b)
			if got += n; err != nil {
				break
			}
			if got <= slow {
				time.Sleep(100 * time.Millisecond)
			}
		}
		if got != size {
			t.Errorf("the server got %d of %d bytes", got, size)
		}
	}))
	// Otherwise, the buffer may grow to hold the whole request, and the proxy cannot see that the server reads.
	server.Config.ConnState = func(c net.Conn, _ http.ConnState) { _ = c.(*net.TCPConn).SetReadBuffer(256 << 10) }
	server.Start()
	t.Cleanup(server.Close)
	_, at := serve(t, fmt.Sprintf(`
distributor: {threads: 1, socket: ""}
timeouts: {drain: 1s}
listeners: [{address: 127.0.0.1, port: PORT}]
pools: [{name: app, port: %s, timeout: 1500ms, connect_timeout: 1500ms, real_servers: [127.0.0.1]}]
routes: [{pool: app}]
`, nettest.Port(server.Listener)))
	for range 2 { // over a new connection, and over a reused one
		req, err := http.NewRequest("POST", "http://"+at, io.LimitReader(zeros{}, size))
		if err != nil {
			t.Fatal(err)
		}
		req.ContentLength = size
		res, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		if res.Body.Close(); res.StatusCode != 200 {
			t.Errorf("got %s", res.Status)
		}
	}
}

type zeros struct{}

func (zeros) Read(b []byte) (int, error) { return len(b), nil }

// The same timeout applies after a large chunk of a request as after a small one.
func TestPausesBetweenLargeChunks(t *testing.T) {
	t.Parallel()
	port := backend(t, func(_ http.ResponseWriter, r *http.Request) { io.Copy(io.Discard, r.Body) })
	_, at := serve(t, strings.Replace(fmt.Sprintf(onePool, "auto", "http", port), "drain: 2s", "drain: 2s, client: 3s", 1))
	c := sendRaw(t, at, "POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n100000\r\n")
	piece := make([]byte, 1<<19)
	c.Write(piece)
	time.Sleep(1600 * time.Millisecond)
	c.Write(piece)
	time.Sleep(1600 * time.Millisecond)
	io.WriteString(c, "\r\n0\r\n\r\n")
	res, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil || res.StatusCode != 200 {
		t.Errorf("got %v, %v", res, err)
	}
}

// If a server stops reading a request, the request fails and its connection is closed.
func TestServerThatStopsReading(t *testing.T) {
	t.Parallel()
	answered, ended := make(chan struct{}), make(chan error, 1)
	port := listen(t, func(c *net.TCPConn) {
		<-answered
		c.SetReadDeadline(time.Now().Add(20 * time.Second))
		_, err := io.Copy(io.Discard, c)
		ended <- err
	})
	file := fmt.Sprintf(onePool, "auto", "http", port)
	_, at := serve(t, strings.Replace(file, "max_fails: 0", "max_fails: 0, connect_timeout: 50ms, timeout: 500ms", 1))
	c := nettest.Dial(t, at)
	go func() {
		io.WriteString(c, "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 1000000000\r\n\r\n")
		io.Copy(c, io.LimitReader(zeros{}, 1e9))
	}()
	res, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil || res.StatusCode != http.StatusGatewayTimeout {
		t.Errorf("got %v, %v", res, err)
	}
	close(answered)
	if err := <-ended; errors.Is(err, os.ErrDeadlineExceeded) {
		t.Error("the connection to the server is still open")
	}
}
