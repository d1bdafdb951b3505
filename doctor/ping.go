package doctor

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"syscall"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/net/icmp"
	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"
	"golang.org/x/sys/unix"
)

// sizes are tried if packets with the MTU of the interface are lost. They are the MTUs of Ethernet and of common tunnels.
var sizes = []int{1500, 1450, 1400, 1280, 576}

// ping finds the largest packet that reaches a host without fragmentation, up to the MTU of the interface, and to limit unless it is 0.
func (f *Facts) ping(ctx context.Context, to netip.Addr, limit int) (*Ping, error) {
	routes, err := netlink.RouteGet(to.AsSlice())
	if err != nil || len(routes) == 0 {
		return nil, nil // another check reports it
	}
	var l *Link
	for i := range f.Links {
		if f.Links[i].Index == routes[0].LinkIndex {
			l = &f.Links[i]
		}
	}
	if l == nil {
		return nil, nil
	}
	p := &Ping{Sent: min(l.MTU, cmp.Or(limit, l.MTU)), Link: l.Name}
	e, err := newEcho(ctx, to)
	if err != nil {
		return nil, fmt.Errorf("failed to ping %s: %w", to, err)
	}
	defer e.conn.Close()
	if err := e.measure(p.Sent, e.ask); err != nil {
		return nil, fmt.Errorf("failed to ping %s: %w", to, err)
	}
	p.Answered = len(e.got) > 0
	for n := range e.got {
		p.Largest = max(p.Largest, n)
	}
	return p, nil
}

// echo pings one host.
type echo struct {
	conn   net.PacketConn
	to     netip.Addr
	id     int
	header int // bytes before the payload
	got    map[int]bool
}

func newEcho(ctx context.Context, to netip.Addr) (*echo, error) {
	network, level, option, probe, header := "ip4:icmp", unix.IPPROTO_IP, unix.IP_MTU_DISCOVER, unix.IP_PMTUDISC_PROBE, 20+8
	if to.Is6() {
		network, level, option, probe, header = "ip6:ipv6-icmp", unix.IPPROTO_IPV6, unix.IPV6_MTU_DISCOVER, unix.IPV6_PMTUDISC_PROBE, 40+8
	}
	// Do not fragment, whatever path MTU this host has learned.
	c := net.ListenConfig{Control: func(_, _ string, raw syscall.RawConn) error {
		var refused error
		err := raw.Control(func(fd uintptr) { refused = unix.SetsockoptInt(int(fd), level, option, probe) })
		return errors.Join(err, refused)
	}}
	conn, err := c.ListenPacket(ctx, network, "")
	if err != nil {
		return nil, err
	}
	return &echo{conn: conn, to: to, id: int(rand.Uint32N(1 << 16)), header: header, got: make(map[int]bool)}, nil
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
		if err := ask(tried, window); err != nil || e.got[mtu] {
			return err
		}
	}
	return nil
}

// ask sends packets of the given sizes, including headers, and waits for the replies. The sequence number of each request is its size.
func (e *echo) ask(sizes []int, window time.Duration) error {
	request, reply, protocol := icmp.Type(ipv4.ICMPTypeEcho), icmp.Type(ipv4.ICMPTypeEchoReply), 1
	if e.to.Is6() {
		request, reply, protocol = ipv6.ICMPTypeEchoRequest, ipv6.ICMPTypeEchoReply, 58
	}
	open := make(map[int]bool)
	for _, n := range sizes {
		b, err := (&icmp.Message{Type: request, Body: &icmp.Echo{ID: e.id, Seq: n & 0xffff, Data: make([]byte, min(n, 65535)-e.header)}}).Marshal(nil)
		if err != nil {
			return err
		}
		open[n&0xffff] = true
		if _, err := e.conn.WriteTo(b, &net.IPAddr{IP: e.to.AsSlice()}); err != nil && !unreachable(err) {
			return err
		}
	}
	if err := e.conn.SetReadDeadline(time.Now().Add(window)); err != nil {
		return err
	}
	buf := make([]byte, 65536)
	for len(open) > 0 {
		n, from, err := e.conn.ReadFrom(buf)
		switch {
		case errors.Is(err, os.ErrDeadlineExceeded):
			return nil
		case err != nil && unreachable(err):
			continue
		case err != nil:
			return err
		}
		if a, ok := from.(*net.IPAddr); !ok || !a.IP.Equal(e.to.AsSlice()) || n < 8 {
			continue
		}
		m, err := icmp.ParseMessage(protocol, buf[:n])
		if err != nil || m.Type != reply || int(binary.BigEndian.Uint16(buf[4:])) != e.id {
			continue
		}
		seq := int(binary.BigEndian.Uint16(buf[6:]))
		for _, size := range sizes {
			if size&0xffff == seq && open[seq] {
				delete(open, seq)
				e.got[size] = true
			}
		}
	}
	return nil
}

// unreachable reports whether an error means that the host cannot be reached.
func unreachable(err error) bool {
	for _, e := range []error{unix.EHOSTUNREACH, unix.ENETUNREACH, unix.EMSGSIZE, unix.ECONNREFUSED, unix.EHOSTDOWN, unix.EPERM, unix.ENOBUFS} {
		if errors.Is(err, e) {
			return true
		}
	}
	return false
}
