//go:build soak && kernel

package directtest

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// Clients begin with a real ClientHello, which the server echoes after a line that names the path. Then they exchange data that both sides
// can verify, without the cost of encryption.

var errWrongByte = errors.New("wrong byte")

// pattern is the data of all exchanges, each from a random offset.
var pattern = func() []byte {
	b := make([]byte, 8<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b)
	return b
}()

var hellos sync.Map

// hello returns a ClientHello. With its ML-KEM key, it takes two segments.
func hello(name string) []byte {
	if b, ok := hellos.Load(name); ok {
		return b.([]byte)
	}
	near, far := net.Pipe()
	defer far.Close()
	go func() { _ = tls.Client(near, &tls.Config{ServerName: name + ".test"}).Handshake() }()
	b, _ := readRecord(far)
	first, _ := hellos.LoadOrStore(name, b) // each has other random bytes
	return first.([]byte)
}

func readRecord(r io.Reader) ([]byte, error) {
	b := make([]byte, 5)
	if _, err := io.ReadFull(r, b); err != nil {
		return nil, err
	}
	b = append(b, make([]byte, binary.BigEndian.Uint16(b[3:]))...)
	_, err := io.ReadFull(r, b[5:])
	return b, err
}

func expect(r io.Reader, want []byte) error {
	got := make([]byte, len(want))
	n, err := io.ReadFull(r, got)
	if !bytes.Equal(got[:n], want[:n]) {
		return errWrongByte
	}
	return err
}

// request asks the server to verify Up bytes, and to send Down.
type request struct{ Offset, Up, Down, Check uint32 }

func (s *site) listen(host string, port int) (l net.Listener) {
	s.must(s.world.Machine(host).Do(func() (err error) {
		l, err = (&net.ListenConfig{KeepAlive: -1}).Listen(s.t.Context(), "tcp", fmt.Sprint(":", port))
		return err
	}))
	s.t.Cleanup(func() { l.Close() })
	return l
}

func (s *site) serve(host string) {
	s.listen(host, 7002) // for health checks
	for _, port := range []int{7000, 7001} {
		l := s.listen(host, port)
		go func() {
			for {
				c, err := l.Accept()
				if err != nil {
					return
				}
				go func() {
					defer c.Close()
					s.serverConnections.Add(1)
					defer s.serverConnections.Add(-1)
					if err := respond(c, host, port == 7001); errors.Is(err, errWrongByte) {
						s.t.Errorf("%s has received a wrong byte from %s", host, c.RemoteAddr())
					}
				}()
			}
		}()
	}
}

func respond(c net.Conn, host string, proxied bool) error {
	r := bufio.NewReader(c)
	path, _, _ := net.SplitHostPort(c.RemoteAddr().String())
	if proxied {
		line, _ := r.ReadString('\n')
		path = strings.TrimSpace(line)
	}
	first, err := readRecord(r)
	if err != nil {
		return err
	}
	if _, err := fmt.Fprintf(c, "%s via %s\n%s", host, path, first); err != nil {
		return err
	}
	for {
		var q request
		if err := binary.Read(r, binary.BigEndian, &q); err != nil {
			return err
		}
		if q.Check != ^(q.Offset + q.Up + q.Down) {
			return errWrongByte
		}
		if err := expect(r, pattern[q.Offset:][:q.Up]); err != nil {
			return err
		}
		if _, err := c.Write(pattern[q.Offset:][:q.Down]); err != nil {
			return err
		}
	}
}

// conn is a connection of the client.
type conn struct {
	*net.TCPConn
	r    *bufio.Reader
	name string
	path string // server and distributor
}

// dial connects, and sends the ClientHello for a name.
func (s *site) dial(to netip.AddrPort, name string, limit time.Duration) (*conn, error) {
	family, sa := unix.AF_INET6, unix.Sockaddr(&unix.SockaddrInet6{Addr: to.Addr().As16(), Port: int(to.Port())})
	if to.Addr().Is4() {
		family, sa = unix.AF_INET, &unix.SockaddrInet4{Addr: to.Addr().As4(), Port: int(to.Port())}
	}
	var fd int
	if err := s.world.Machine("client").Do(func() (err error) {
		fd, err = unix.Socket(family, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
		return err
	}); err != nil {
		return nil, err
	}
	_ = unix.Connect(fd, sa) // the first write has the result
	f := os.NewFile(uintptr(fd), "")
	defer f.Close()
	plain, err := net.FileConn(f)
	if err != nil {
		return nil, err
	}
	c := &conn{TCPConn: plain.(*net.TCPConn), r: bufio.NewReader(plain), name: name}
	_ = c.SetDeadline(time.Now().Add(limit))
	if _, err := c.Write(hello(name)); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

func vipOf(name string) netip.AddrPort {
	if name == "v6" {
		return vip6
	}
	return vip4
}

func (c *conn) readGreeting() (err error) {
	c.path, err = c.r.ReadString('\n')
	if err != nil {
		return err
	}
	return expect(c.r, hello(c.name))
}

// open returns a connection that a server has greeted.
func (s *site) open(name string, limit time.Duration) (*conn, error) {
	c, err := s.dial(vipOf(name), name, limit)
	if err != nil {
		return nil, err
	}
	if err := c.readGreeting(); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// patience is the time after which a connection is considered to hang.
const patience = 2 * time.Minute

// send sends a request, and returns the expected response.
func (c *conn) send(up, down int) ([]byte, error) {
	q := request{Offset: rand.Uint32N(1 << 20), Up: uint32(up), Down: uint32(down)}
	q.Check = ^(q.Offset + q.Up + q.Down)
	b, _ := binary.Append(nil, binary.BigEndian, q)
	_ = c.SetDeadline(time.Now().Add(patience))
	_, err := c.Write(append(b, pattern[q.Offset:][:up]...))
	return pattern[q.Offset:][:down], err
}

func (c *conn) exchange(up, down int) error {
	want, err := c.send(up, down)
	if err != nil {
		return err
	}
	return expect(c.r, want)
}

// visit makes one connection of random shape, up to the server's FIN. Some send their request without waiting for the greeting, so that it
// arrives at any step of the splice.
func (s *site) visit() error {
	name := []string{"v4", "v4", "v6", "v6", "proxied"}[rand.N(5)]
	c, err := s.dial(vipOf(name), name, patience)
	if err != nil {
		return err
	}
	defer c.Close()
	// As with any TCP connection, a client that waits does not notice a lost reset otherwise.
	_ = c.SetKeepAliveConfig(net.KeepAliveConfig{Enable: true, Idle: 20 * time.Second, Interval: 5 * time.Second, Count: 100})
	eager, up, down := rand.N(4) == 0, rand.N(1<<rand.N(16)), 1+rand.N(1<<rand.N(18))
	if eager {
		time.Sleep(rand.N(30 * time.Millisecond))
	} else if err := c.readGreeting(); err != nil {
		return fmt.Errorf("%s, greeting: %w", c.LocalAddr(), err)
	}
	want, err := c.send(up, down)
	if err == nil {
		err = c.CloseWrite()
	}
	if err == nil && eager {
		err = c.readGreeting()
	}
	if err == nil {
		err = expect(c.r, want)
	}
	if err != nil {
		return fmt.Errorf("%s, %q, eager %t: %w", c.LocalAddr(), c.path, eager, err)
	}
	if _, err := c.r.ReadByte(); err == nil {
		return errWrongByte
	} else if !errors.Is(err, io.EOF) {
		return fmt.Errorf("%s, %q, end: %w", c.LocalAddr(), c.path, err)
	}
	return nil
}

// hold returns n spliced connections.
func (s *site) hold(n int, names ...string) (list []*conn) {
	s.t.Helper()
	s.until("connections are spliced", func() bool {
		for len(list) < n {
			before := s.direct()
			c, err := s.open(names[len(list)%len(names)], patience)
			s.must(err)
			s.t.Cleanup(func() { c.Close() })
			if s.direct() == before {
				c.Close()
				return false
			}
			list = append(list, c)
		}
		return true
	})
	return list
}

// use checks that the connections work.
func (s *site) use(when string, list []*conn) {
	s.t.Helper()
	for _, c := range list {
		if err := c.exchange(3000, 20_000); err != nil {
			s.t.Fatalf("%s: %s, %q: %v", when, c.LocalAddr(), c.path, err)
		}
	}
}

func closeAll(list []*conn) {
	for _, c := range list {
		c.Close()
	}
}
