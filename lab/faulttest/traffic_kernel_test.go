//go:build kernel

package faulttest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/lab/topology"
)

// behaviour is what the client does with a connection after its first request.
type behaviour string

const (
	idle    behaviour = "idle"    // sends nothing, not even keepalives, unless the test verifies it
	busy    behaviour = "busy"    // sends a request every busyInterval
	closing behaviour = "closing" // is idle until a fault is injected, and closes then
	short   behaviour = "short"   // opens and closes while faults are injected
)

const (
	busyInterval = 250 * time.Millisecond
	// closeInterval spreads the ends of closing connections over the duration of a handover.
	closeInterval = 20 * time.Millisecond
	// connectTimeout ends the attempts during faults before their SYN is retransmitted, after a second; see the package comment.
	connectTimeout = 700 * time.Millisecond
	// firstPort is below the ephemeral ports. Each connection gets the next port, which identifies it on all hosts.
	firstPort = 2000
)

// connection is a TCP connection from the client to a service.
type connection struct {
	behaviour behaviour
	service   *service
	port      uint16 // of the client
	opened    time.Duration
	client    *net.TCPConn
	verify    chan struct{} // asks for a request
	close     func()        // asks for an orderly close
	closed    <-chan struct{}

	replicated bool // all directors had its entry before the faults of this round; belongs to the goroutine of the test
	progress        // guarded by traffic.mu
}

// progress is the part of a connection that its goroutines write.
type progress struct {
	server   *host // nil until one has accepted it
	accepted *net.TCPConn
	verified time.Duration // when the last request that got a response was sent
	ended    time.Duration // 0 while it is open
	err      error         // why it has ended; nil after an orderly close
}

func (k *connection) String() string {
	return fmt.Sprintf("%s connection from port %d to %s on %v (opened at %.2f, last worked at %.2f)", k.behaviour, k.port, k.service.name,
		k.server, k.opened.Seconds(), k.verified.Seconds())
}

// traffic runs both ends of all connections.
type traffic struct {
	c       *cluster
	running sync.WaitGroup
	results map[string]int // the number of ended connections, by result; belongs to the goroutine of the test

	mu       sync.Mutex // guards the following fields
	nextPort uint16
	list     map[uint16]*connection // by port, until the test has evaluated their ends
	orderly  map[uint16]bool        // the ports of connections that both sides have closed
	reported int                    // breaks in this round whose entries are in the timeline
}

func newTraffic(c *cluster) *traffic {
	return &traffic{c: c, results: map[string]int{}, nextPort: firstPort, list: map[uint16]*connection{}, orderly: map[uint16]bool{}}
}

// shortenRetransmissions limits the time between retransmissions on the current host to a second, if the kernel can, so that rounds do not
// wait for the exponential backoff after an outage. Connections still never time out during a round.
func (c *cluster) shortenRetransmissions() error {
	if c.defaultTCP {
		return nil
	}
	for key, value := range map[string]string{"tcp_rto_max_ms": "1000", "tcp_retries2": "255", "tcp_syn_retries": "127",
		"tcp_orphan_retries": "255"} {
		f, err := os.OpenFile("/proc/sys/net/ipv4/"+key, os.O_WRONLY, 0)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return err
		}
		_, err = f.WriteString(value)
		if err := errors.Join(err, f.Close()); err != nil {
			return err
		}
	}
	return nil
}

func (c *cluster) isClient(a netip.Addr) bool {
	return slices.ContainsFunc(c.client().Host.Interfaces[0].Addresses, func(p netip.Prefix) bool { return p.Addr() == a })
}

func (c *cluster) client() *topology.Machine { return c.world.Machine("client") }

// listen starts the echo servers of a host. It runs on that host.
func (t *traffic) listen(h *host) error {
	config := net.ListenConfig{KeepAlive: -1}
	config.SetMultipathTCP(false)
	for _, s := range services {
		network := "tcp4"
		if s.address().Addr().Is6() {
			network = "tcp6"
		}
		l, err := config.Listen(t.c.ctx, network, fmt.Sprint(":", s.port))
		if err != nil {
			return err
		}
		h.listeners = append(h.listeners, l)
		go func() {
			for {
				conn, err := l.Accept()
				if err != nil {
					return
				}
				go t.echo(h, conn.(*net.TCPConn))
			}
		}()
	}
	return nil
}

func (t *traffic) echo(h *host, conn *net.TCPConn) {
	defer conn.Close()
	peer := conn.RemoteAddr().(*net.TCPAddr).AddrPort()
	t.mu.Lock()
	k := t.list[peer.Port()]
	wanted := t.c.isClient(peer.Addr().Unmap()) && k != nil && k.ended == 0 && k.server == nil
	if wanted {
		k.server, k.accepted = h, conn
	}
	t.mu.Unlock()
	if !wanted {
		// Health checks only connect. If the end of one is lost, an orderly close would leave a socket for a minute, which directors count.
		_ = conn.SetLinger(0)
		_ = conn.SetReadDeadline(time.Now().Add(2 * time.Second))
	}
	for b := make([]byte, 1); ; {
		if _, err := conn.Read(b); err != nil {
			return
		}
		if _, err := conn.Write(b); err != nil {
			return
		}
	}
}

// open begins to connect to a service. The connection then runs until it is closed or breaks.
func (t *traffic) open(s *service, b behaviour) *connection {
	ctx, cancel := context.WithCancel(context.Background())
	k := &connection{behaviour: b, service: s, opened: t.c.log.now(), verify: make(chan struct{}, 1), close: cancel, closed: ctx.Done()}
	t.mu.Lock()
	k.port = t.nextPort
	t.nextPort++
	t.list[k.port] = k
	t.mu.Unlock()
	var err error
	k.client, err = connect(t.c.client(), netip.IPv4Unspecified(), k.port, s.address())
	if err != nil {
		t.end(k, err)
		return k
	}
	t.running.Go(func() { t.end(k, t.converse(k)) })
	if b == short {
		time.AfterFunc(connectTimeout, func() { t.end(k, errConnectTimeout) })
	}
	return k
}

// converse runs the client's side of a connection.
func (t *traffic) converse(k *connection) error {
	var tick <-chan time.Time
	if k.behaviour == busy {
		tick = time.Tick(busyInterval)
	}
	for b := []byte{0}; ; {
		sent := t.c.log.now()
		if _, err := k.client.Write(b); err != nil {
			return err
		}
		if _, err := k.client.Read(b); err != nil {
			return err
		}
		t.mu.Lock()
		k.verified = sent
		t.mu.Unlock()
		select {
		case <-tick:
		case <-k.verify:
		case <-k.closed:
			if err := k.client.CloseWrite(); err != nil {
				return err
			}
			if _, err := k.client.Read(b); !errors.Is(err, io.EOF) {
				return fmt.Errorf("failed to close: %w", err)
			}
			return nil
		}
	}
}

// end records the first result of a connection, and closes its sockets.
func (t *traffic) end(k *connection, err error) {
	t.mu.Lock()
	if k.ended != 0 || errors.Is(err, errConnectTimeout) && k.server != nil {
		t.mu.Unlock()
		return
	}
	k.ended, k.err, t.orderly[k.port] = t.c.log.now(), err, err == nil
	text, accepted := k.String(), k.accepted
	report := err != nil && accepted != nil && !errors.Is(err, errAbandoned)
	if report {
		t.reported++
	}
	detailed := t.reported <= maxDetails && t.c.fillers == nil // listings of large tables would delay the recovery
	t.mu.Unlock()
	if report && detailed {
		text += "; entries: " + t.c.describeEntries(k.port)
	}
	if report {
		t.c.log.logf("tcp", "%v: %s", err, text)
	}
	k.close()
	if err == nil {
		_ = k.client.Close()
		return
	}
	reset(k.client)
	reset(accepted)
}

// reset closes a socket, which may be nil, without leaving it in the kernel.
func reset(conn *net.TCPConn) {
	if conn != nil {
		_ = conn.SetLinger(0)
		_ = conn.Close()
	}
}

// errConnectTimeout ends a connection only if no server has accepted it.
var errConnectTimeout = errors.New("timed out connecting")

// errAbandoned is the result of a connection that the test has given up.
var errAbandoned = errors.New("abandoned")

// matching returns the connections that match, in the order of their ports. It calls match with mu held.
func (t *traffic) matching(match func(*connection) bool) []*connection {
	t.mu.Lock()
	defer t.mu.Unlock()
	var out []*connection
	for _, k := range t.list {
		if match(k) {
			out = append(out, k)
		}
	}
	slices.SortFunc(out, func(a, b *connection) int { return int(a.port) - int(b.port) })
	return out
}

// snapshot returns a copy of a connection that can be read without mu.
func (t *traffic) snapshot(k *connection) *connection {
	t.mu.Lock()
	defer t.mu.Unlock()
	clone := *k
	return &clone
}

func isOpen(k *connection) bool { return k.ended == 0 }

// dropSockets ends the connections of a server that has lost power.
func (t *traffic) dropSockets(h *host) {
	for _, k := range t.matching(func(k *connection) bool { return k.server == h }) {
		t.end(k, errAbandoned)
	}
}

func (t *traffic) close() {
	for _, k := range t.matching(isOpen) {
		t.end(k, errAbandoned)
	}
	t.running.Wait()
}

// start opens short connections until stop is called.
func (t *traffic) start(rng *rand.Rand) (stop func()) {
	ctx, cancel := context.WithCancel(t.c.ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			select {
			case <-ctx.Done():
				return
			case <-time.After(time.Duration(rng.IntN(300)) * time.Millisecond):
				time.AfterFunc(time.Duration(rng.IntN(2000))*time.Millisecond, t.open(pick(rng, services), short).close)
			}
		}
	}()
	stop = func() {
		cancel()
		<-done
	}
	t.c.t.Cleanup(stop)
	return stop
}

// closeSome closes half of the closing connections in the background, one after the other.
func (t *traffic) closeSome() {
	list := t.matching(func(k *connection) bool { return isOpen(k) && k.behaviour == closing })
	for i, k := range list[:(len(list)+1)/2] {
		time.AfterFunc(time.Duration(i)*closeInterval, k.close)
	}
}

// request returns an error unless a new connection gets a response within a second. Like any other, the connection must not break.
func (t *traffic) request(ctx context.Context, s *service) error {
	k := t.open(s, short)
	k.close()
	for end := time.Now().Add(time.Second); ctx.Err() == nil && time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
		if seen := t.snapshot(k); seen.ended != 0 {
			return seen.err
		}
	}
	return errors.New("no response")
}

// connect begins a handshake on a host without waiting for it, because a host runs one call at a time. The first write waits instead.
// source only applies to IPv4.
func connect(m *topology.Machine, source netip.Addr, port uint16, to netip.AddrPort) (*net.TCPConn, error) {
	family := unix.AF_INET
	var local, remote unix.Sockaddr
	if to.Addr().Is4() {
		local = &unix.SockaddrInet4{Addr: source.As4(), Port: int(port)}
		remote = &unix.SockaddrInet4{Addr: to.Addr().As4(), Port: int(to.Port())}
	} else {
		family = unix.AF_INET6
		local, remote = &unix.SockaddrInet6{Port: int(port)}, &unix.SockaddrInet6{Addr: to.Addr().As16(), Port: int(to.Port())}
	}
	var fd int
	err := m.Do(func() (err error) {
		fd, err = unix.Socket(family, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
		return err
	})
	if err != nil {
		return nil, err
	}
	file := os.NewFile(uintptr(fd), "connection")
	defer file.Close()
	if err := unix.Bind(fd, local); err != nil {
		return nil, err
	}
	conn, err := net.FileConn(file)
	if err != nil {
		return nil, err
	}
	tcp := conn.(*net.TCPConn)
	if err := unix.Connect(fd, remote); err != nil && !errors.Is(err, unix.EINPROGRESS) {
		return nil, errors.Join(err, tcp.Close())
	}
	return tcp, tcp.SetKeepAlive(false)
}
