package proxy

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/testutil/nettest"
)

// A read from a TLS connection can return bytes beyond a spliced chunk. They belong to the next one, even if the client is blocked.
func TestLargeChunksOverTLSToSlowClient(t *testing.T) {
	t.Parallel()
	const chunks = 150
	chunk, cert := bytes.Repeat([]byte("x"), minSplice+100<<10), certificate(t)
	port := listen(t, func(plain *net.TCPConn) {
		c := tls.Server(plain, &tls.Config{Certificates: []tls.Certificate{cert}})
		if _, err := http.ReadRequest(bufio.NewReader(c)); err != nil {
			return
		}
		framed := bytes.Repeat(fmt.Appendf(nil, "%x\r\n%s\r\n", len(chunk), chunk), chunks)
		_, _ = c.Write(fmt.Appendf(nil, "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n%s0\r\n\r\n", framed))
	})
	_, at := serve(t, fmt.Sprintf(`
distributor: {threads: 1, socket: ""}
timeouts: {drain: 1s}
listeners: [{address: 127.0.0.1, port: PORT}]
pools: [{name: a, port: %s, protocol: https, tls: {verify: false}, real_servers: [127.0.0.1]}]
routes: [{pool: a}]
`, port))
	c := nettest.Dial(t, at)
	_ = c.SetReadBuffer(256 << 10) // it could grow to hold the whole response
	if _, err := io.WriteString(c, "GET / HTTP/1.1\r\nHost: a\r\n\r\n"); err != nil {
		t.Fatal(err)
	}
	res, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil {
		t.Fatal(err)
	}
	got := make([]byte, len(chunk))
	for i := range chunks {
		if _, err := io.ReadFull(res.Body, got); err != nil || !bytes.Equal(got, chunk) {
			t.Fatalf("chunk %d differs: %v", i, err)
		}
		time.Sleep(2 * time.Millisecond) // slower than the server
	}
	if rest, err := io.ReadAll(res.Body); len(rest) > 0 || err != nil {
		t.Errorf("%d more bytes, %v", len(rest), err)
	}
}

// After an interrupted splice, the position in the request body is unknown. Nothing that follows may be taken for a request.
func TestBodyIsNotParsedAfterAnInterruptedSplice(t *testing.T) {
	t.Parallel()
	const part = 8 * minSplice
	path, stopped, written := filepath.Join(t.TempDir(), "s"), make(chan struct{}), make(chan struct{})
	nettest.Serve(t, "unix", path, func(c net.Conn) {
		req, err := http.ReadRequest(bufio.NewReader(c))
		if err != nil {
			return
		}
		_, _ = fmt.Fprintf(c, "HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n", part)
		_, _ = io.CopyN(io.Discard, req.Body, part)
		_ = c.(*net.UnixConn).CloseRead()
		close(stopped)
		<-written
		_, _ = c.Write(make([]byte, part))
	})
	_, at := oneLoop(t, "", fmt.Sprintf("{name: a, real_servers: ['unix:%s']}", path), "{pool: a}")
	c := sendRaw(t, at, fmt.Sprintf("POST / HTTP/1.1\r\nHost: a\r\nContent-Length: %d\r\n\r\n", 2*part))
	res, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil {
		t.Fatal(err)
	}
	_, _ = c.Write(make([]byte, part))
	<-stopped
	_, err = c.Write(make([]byte, 64*part)) // more than the sockets hold
	close(written)
	if err != nil {
		t.Fatalf("the rest is not discarded: %v", err)
	}
	if n, err := io.Copy(io.Discard, res.Body); n != part || err != nil {
		t.Errorf("got %d bytes of the response: %v", n, err)
	}
	if got := outcomeOn(c); got != "closed" {
		t.Errorf("got %s after the response, want the end of the connection", got)
	}
}
