package proxy

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/testutil/certtest"
	"github.com/drover-lb/drover/internal/testutil/nettest"
)

// duplex is a connection whose directions can be closed separately.
type duplex interface {
	net.Conn
	CloseWrite() error
}

// transfer describes the data that is exchanged over one tunnel: the seed and the number of bytes in each direction.
type transfer struct {
	seed       uint64
	up, down   int
	serverLast bool // the server closes its side after the client
	reset      bool // the server resets the connection in the middle of its data
}

func transferOf(seed uint64) transfer {
	r := rand.New(rand.NewPCG(seed, 7))
	return transfer{seed: seed, up: sizeOf(r), down: sizeOf(r), serverLast: r.IntN(2) == 0, reset: r.IntN(20) == 0}
}

// serveTransfer is the server side.
func serveTransfer(t testing.TB, c duplex, br io.Reader) {
	var head [8]byte
	if _, err := io.ReadFull(br, head[:]); err != nil {
		if !errors.Is(err, io.EOF) && !strings.Contains(err.Error(), "reset") {
			t.Errorf("the server received no seed: %v", err)
		}
		return
	}
	p := transferOf(binary.BigEndian.Uint64(head[:]))
	r := rand.New(rand.NewPCG(p.seed, 8))
	sent := make(chan struct{})
	go func() {
		defer close(sent)
		out := content(^p.seed, p.down)
		if p.reset {
			out = out[:len(out)/2]
		}
		if writeInPieces(r, c, out) == nil && !p.serverLast && !p.reset {
			c.CloseWrite()
		}
	}()
	got, err := io.ReadAll(br)
	<-sent
	if err != nil || !bytes.Equal(got, content(p.seed, p.up)) {
		t.Errorf("%+v: the server got %d bytes and %v", p, len(got), err)
	}
	if tc, ok := c.(*net.TCPConn); ok && p.reset {
		tc.SetLinger(0)
	}
}

// sendTransfer is the client side.
func sendTransfer(c duplex, br io.Reader, p transfer) error {
	r := rand.New(rand.NewPCG(p.seed, 9))
	sent := make(chan error, 1)
	go func() {
		out := binary.BigEndian.AppendUint64(nil, p.seed)
		err := writeInPieces(r, c, append(out, content(p.seed, p.up)...))
		sent <- errors.Join(err, c.CloseWrite())
	}()
	got, err := io.ReadAll(br)
	want := content(^p.seed, p.down)
	if _, ok := c.(*net.TCPConn); ok && p.reset {
		if err == nil {
			return fmt.Errorf("%+v: the reset was forwarded as a regular end after %d bytes", p, len(got))
		}
		if !bytes.HasPrefix(want, got) {
			return fmt.Errorf("%+v: wrong bytes before the reset", p)
		}
		<-sent
		return nil
	}
	if p.reset {
		want = want[:len(want)/2]
	}
	if err := errors.Join(err, <-sent); err != nil || !bytes.Equal(got, want) {
		return fmt.Errorf("%+v: got %d bytes and %v", p, len(got), err)
	}
	return nil
}

// listen serves connections until the test ends, and returns the port.
func listen(t testing.TB, serve func(*net.TCPConn)) string {
	t.Helper()
	return nettest.Port(nettest.Serve(t, "tcp", "127.0.0.1:0", func(c net.Conn) { serve(c.(*net.TCPConn)) }))
}

func dial(at string) (*net.TCPConn, error) {
	c, err := net.Dial("tcp", at)
	if err != nil {
		return nil, err
	}
	c.SetDeadline(time.Now().Add(60 * time.Second))
	return c.(*net.TCPConn), nil
}

// sendRaw connects and sends data.
func sendRaw(t *testing.T, at, what string) *net.TCPConn {
	t.Helper()
	c := nettest.Dial(t, at)
	if _, err := io.WriteString(c, what); err != nil {
		t.Fatal(err)
	}
	return c
}

const onePool = `
distributor: {threads: 2, socket: "", engine: %s}
timeouts: {drain: 2s, request: 1m}
listeners: [{address: 127.0.0.1, port: PORT, protocol: %s}]
pools: [{name: app, port: %s, real_servers: [127.0.0.1], max_fails: 0}]
routes: [{pool: app}]
`

// listenAndWait is like listen. The result wait blocks until serve has returned for all connections: a client can finish while its server
// is still reading.
func listenAndWait(t *testing.T, serve func(*net.TCPConn)) (port string, wait func()) {
	t.Helper()
	var serving sync.RWMutex
	port = listen(t, func(c *net.TCPConn) {
		serving.RLock()
		defer serving.RUnlock()
		_ = c.SetDeadline(time.Now().Add(time.Minute))
		serve(c)
	})
	return port, func() {
		serving.Lock()
		defer serving.Unlock()
	}
}

//test:soak-distributor -connections 100000
func TestEveryByteArrivesOverTCP(t *testing.T) {
	t.Parallel()
	port, wait := listenAndWait(t, func(c *net.TCPConn) { serveTransfer(t, c, c) })
	engines(t, func(t *testing.T, engine string) {
		defer wait()
		_, at := serve(t, fmt.Sprintf(onePool, engine, "tcp", port))
		runConcurrently(t, func(seed uint64) error {
			c, err := dial(at)
			if err != nil {
				return err
			}
			defer c.Close()
			return sendTransfer(c, c, transferOf(seed))
		})
	})
}

//test:soak-distributor -connections 100000
func TestEveryByteArrivesAfterAnUpgrade(t *testing.T) {
	t.Parallel()
	port, wait := listenAndWait(t, func(c *net.TCPConn) {
		br := bufio.NewReader(c)
		req, err := http.ReadRequest(br)
		if err != nil {
			return
		}
		if req.Header.Get("Upgrade") != "parcel" || !strings.EqualFold(req.Header.Get("Connection"), "upgrade") {
			t.Errorf("the server got the fields %v", req.Header)
		}
		io.WriteString(c, "HTTP/1.1 101 Switching Protocols\r\nConnection: upgrade\r\nUpgrade: parcel\r\n\r\n")
		serveTransfer(t, c, br)
	})
	defer wait()
	_, at := serve(t, fmt.Sprintf(onePool, "auto", "http", port))
	runConcurrently(t, func(seed uint64) error {
		c, err := dial(at)
		if err != nil {
			return err
		}
		defer c.Close()
		io.WriteString(c, "GET /chat HTTP/1.1\r\nHost: a\r\nConnection: keep-alive, Upgrade\r\nUpgrade: parcel\r\n\r\n")
		br := bufio.NewReader(c)
		res, err := http.ReadResponse(br, nil)
		if err != nil {
			return err
		}
		if res.StatusCode != 101 || res.Header.Get("Upgrade") != "parcel" {
			return fmt.Errorf("got %d %v", res.StatusCode, res.Header)
		}
		return sendTransfer(c, br, transferOf(seed))
	})
}

func certificate(t testing.TB) tls.Certificate {
	t.Helper()
	return certtest.New(t, &x509.Certificate{DNSNames: []string{"db.example.com", "other.example.com"}}, nil)
}

//test:soak-distributor -connections 100000
func TestServerNamesRouteConnections(t *testing.T) {
	cert := certificate(t)
	server := func(name string) string {
		return listen(t, func(raw *net.TCPConn) {
			c := tls.Server(raw, &tls.Config{Certificates: []tls.Certificate{cert}})
			if err := c.Handshake(); err != nil {
				return
			}
			if got := c.ConnectionState().ServerName; got != name {
				t.Errorf("the server of %s got a connection for %q", name, got)
			}
			serveTransfer(t, c, c)
			c.Close()
		})
	}
	_, at := serve(t, fmt.Sprintf(`
distributor: {threads: 2, socket: ""}
timeouts: {drain: 2s}
listeners: [{address: 127.0.0.1, port: PORT, protocol: tls}]
pools:
  - {name: db, port: %s, real_servers: [127.0.0.1]}
  - {name: other, port: %s, real_servers: [127.0.0.1]}
routes:
  - {server_name: db.example.com, pool: db}
  - {server_name: other.example.com, pool: other}
`, server("db.example.com"), server("other.example.com")))
	runConcurrently(t, func(seed uint64) error {
		raw, err := dial(at)
		if err != nil {
			return err
		}
		defer raw.Close()
		name := []string{"db.example.com", "other.example.com"}[seed/100%2]
		c := tls.Client(&splittingConn{raw, rand.New(rand.NewPCG(seed, 10))}, &tls.Config{ServerName: name, InsecureSkipVerify: true})
		if err := c.Handshake(); err != nil {
			return err
		}
		return sendTransfer(c, c, transferOf(seed))
	})
	c := nettest.Dial(t, at)
	if err := tls.Client(c, &tls.Config{ServerName: "unknown.example.com", InsecureSkipVerify: true}).Handshake(); err == nil {
		t.Error("a connection for a name without a route reached a server")
	}
}

// splittingConn sends its first bytes, which contain the ClientHello, in pieces.
type splittingConn struct {
	*net.TCPConn
	r *rand.Rand
}

func (c *splittingConn) Write(b []byte) (int, error) {
	if c.r == nil {
		return c.TCPConn.Write(b)
	}
	r := c.r
	c.r = nil
	if err := writeInPieces(r, c.TCPConn, b); err != nil {
		return 0, err
	}
	return len(b), nil
}
