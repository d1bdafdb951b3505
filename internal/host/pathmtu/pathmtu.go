// Package pathmtu measures the largest packet that passes between this host and another one, with pings. It needs CAP_NET_RAW.
package pathmtu

import (
	"context"
	"encoding/binary"
	"errors"
	"math"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"syscall"
	"time"

	"golang.org/x/net/icmp"
	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"
	"golang.org/x/sys/unix"
)

// Smallest is the smallest MTU that is tried.
const Smallest = 576

// Time limits for the replies of the first round, and of later ones.
const (
	quiet   = 250 * time.Millisecond
	patient = time.Second
)

// sizes are tried if packets with the MTU of the interface are lost. They are the MTUs of Ethernet and of common tunnels.
var sizes = []int{1500, 1450, 1400, 1280, Smallest}

// Measure returns the size of the largest packet, up to limit, that reaches a host and returns without fragmentation. It is 0 if the host
// does not reply, and less than [Smallest] if it only replies to small packets.
func Measure(ctx context.Context, to netip.Addr, limit int) (int, error) {
	e, err := newEcho(ctx, to)
	if err != nil {
		return 0, err
	}
	defer func() { _ = e.conn.Close() }()
	defer context.AfterFunc(ctx, func() { _ = e.conn.Close() })()
	if err := e.measure(limit, e.ask); err != nil {
		return 0, err
	}
	return e.largest(), nil
}

// echo pings one host.
type echo struct {
	conn   *net.IPConn
	to     netip.Addr
	id     int
	header int         // bytes before the payload
	got    map[int]int // by size of the request: the size of the reply, or of its largest fragment
}

func (e *echo) largest() (size int) {
	for _, n := range e.got {
		size = max(size, n)
	}
	return size
}

func newEcho(ctx context.Context, to netip.Addr) (*echo, error) {
	network, level, option, probe, header := "ip4:icmp", unix.IPPROTO_IP, unix.IP_MTU_DISCOVER, unix.IP_PMTUDISC_PROBE, 20+8
	fragmentSize := unix.IP_RECVFRAGSIZE
	if to.Is6() {
		fragmentSize = unix.IPV6_RECVFRAGSIZE
		network, level, option, probe, header = "ip6:ipv6-icmp", unix.IPPROTO_IPV6, unix.IPV6_MTU_DISCOVER, unix.IPV6_PMTUDISC_PROBE, 40+8
	}
	// Do not fragment, whatever path MTU this host has learned.
	c := net.ListenConfig{Control: func(_, _ string, raw syscall.RawConn) error {
		var refused error
		err := raw.Control(func(fd uintptr) {
			refused = errors.Join(unix.SetsockoptInt(int(fd), level, option, probe), unix.SetsockoptInt(int(fd), level, fragmentSize, 1))
		})
		return errors.Join(err, refused)
	}}
	conn, err := c.ListenPacket(ctx, network, "")
	if err != nil {
		return nil, err
	}
	return &echo{conn: conn.(*net.IPConn), to: to, id: int(rand.Uint32N(1 << 16)), header: header, got: make(map[int]int)}, nil
}

// measure sends pings of mtu bytes and of smaller sizes. On a busy host or network, single replies are lost or late. Packets of mtu bytes
// therefore only count as too large if none of four gets a reply while smaller ones do.
func (e *echo) measure(mtu int, ask func(sizes []int, window time.Duration) error) error {
	const small = 100
	tried := []int{small, mtu}
	for round := range 4 {
		window := patient
		switch round {
		case 0:
			window = quiet
		case 2:
			if len(e.got) == 0 { // the host does not respond at all
				return nil
			}
			for _, n := range sizes {
				if n < mtu {
					tried = append(tried, n)
				}
			}
		}
		if err := ask(tried, window); err != nil || e.got[mtu] > 0 {
			return err
		}
	}
	return nil
}

// ask sends packets of the given sizes, including headers, and waits for the replies. The sequence number of each request is its size.
func (e *echo) ask(sizes []int, window time.Duration) error {
	request := icmp.Type(ipv4.ICMPTypeEcho)
	if e.to.Is6() {
		request = ipv6.ICMPTypeEchoRequest
	}
	open := make(map[int]int) // sizes by sequence number
	for _, n := range sizes {
		body := &icmp.Echo{ID: e.id, Seq: n & 0xffff, Data: make([]byte, min(n, 65535)-e.header)}
		b, err := (&icmp.Message{Type: request, Body: body}).Marshal(nil)
		if err != nil {
			return err
		}
		open[n&0xffff] = n
		if _, err := e.conn.WriteTo(b, &net.IPAddr{IP: e.to.AsSlice()}); err != nil && !unreachable(err) {
			return err
		}
	}
	if err := e.conn.SetReadDeadline(time.Now().Add(window)); err != nil {
		return err
	}
	buf, control := make([]byte, 65536), make([]byte, unix.CmsgSpace(4))
	for len(open) > 0 {
		n, controlLen, _, from, err := e.conn.ReadMsgIP(buf, control)
		switch {
		case errors.Is(err, os.ErrDeadlineExceeded):
			return nil
		case err != nil && !unreachable(err):
			return err
		case err == nil && from.IP.Equal(e.to.AsSlice()):
			if seq, ok := e.parseReply(buf[:n]); ok && open[seq] > 0 {
				e.got[open[seq]] = min(open[seq], largestFragment(control[:controlLen]))
				delete(open, seq)
			}
		}
	}
	return nil
}

// parseReply returns the sequence number of a reply to this echo. IPv4 packets include their header.
func (e *echo) parseReply(b []byte) (seq int, ok bool) {
	reply := byte(ipv6.ICMPTypeEchoReply)
	if e.to.Is4() && len(b) > 0 {
		reply, b = byte(ipv4.ICMPTypeEchoReply), b[min(int(b[0]&0x0f)*4, len(b)):]
	}
	if len(b) < 8 || b[0] != reply || int(binary.BigEndian.Uint16(b[4:])) != e.id {
		return 0, false
	}
	return int(binary.BigEndian.Uint16(b[6:])), true
}

// largestFragment returns the size of the largest fragment of a reassembled packet, which shows a smaller MTU on the way back; otherwise
// the largest int.
func largestFragment(control []byte) int {
	messages, _ := unix.ParseSocketControlMessage(control)
	if len(messages) == 0 || len(messages[0].Data) < 4 {
		return math.MaxInt
	}
	return int(binary.NativeEndian.Uint32(messages[0].Data))
}

// unreachable reports whether an error means that the host cannot be reached.
func unreachable(err error) bool {
	for _, e := range []error{unix.EHOSTUNREACH, unix.ENETUNREACH, unix.EMSGSIZE, unix.ECONNREFUSED, unix.EHOSTDOWN,
		unix.EPERM, unix.ENOBUFS} {
		if errors.Is(err, e) {
			return true
		}
	}
	return false
}
