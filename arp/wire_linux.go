package arp

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"sync"
	"time"
	"unsafe"

	"github.com/mdlayher/packet"
	"github.com/vishvananda/netlink"
	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/arp/frame"
	"github.com/drover-lb/drover/internal/host/hostaddr"
	"github.com/drover-lb/drover/internal/host/linkwatch"
)

// writeTimeout limits the wait for space in a socket's send buffer.
const writeTimeout = 200 * time.Millisecond

// link has the properties of an interface that matter for announcements. It is comparable.
type link struct {
	index    int
	name     string
	mac      frame.MAC
	ethernet bool
	up       bool // administratively and with carrier (IFF_RUNNING, RFC 2863 OPER_UP)
	gone     bool
}

func linkOf(a *netlink.LinkAttrs) link {
	mac, ok := frame.Ethernet(&net.Interface{HardwareAddr: a.HardwareAddr, Flags: a.Flags})
	return link{index: a.Index, name: a.Name, mac: mac, ethernet: ok,
		up: a.RawFlags&(unix.IFF_UP|unix.IFF_RUNNING) == unix.IFF_UP|unix.IFF_RUNNING}
}

// netWire implements wire with the kernel.
type netWire struct{}

var _ wire = netWire{}

func (netWire) Links(stop <-chan struct{}) ([]link, <-chan link, error) {
	return linkwatch.Subscribe(stop, func(x netlink.Link, removed bool) link {
		l := linkOf(x.Attrs())
		l.gone = removed
		return l
	})
}

func (netWire) Open(l link) (port, error) {
	// Protocol 0 receives nothing.
	c, err := packet.Listen(&net.Interface{Index: l.index}, packet.Raw, 0, nil)
	if err != nil {
		return nil, hint(fmt.Errorf("failed to open a packet socket on %s: %w", l.name, err))
	}
	return &packetPort{conn: c, link: l}, nil
}

// openSocket opens a socket for the incoming frames of a protocol. For IPv6, the filter must select these among all frames: with a socket
// for ETH_P_IPV6, the kernel would copy every packet that it forwards; see package tap.
func openSocket(ifi *net.Interface, proto frame.EtherType, filter []bpf.RawInstruction) (*packet.Conn, error) {
	if proto == frame.TypeIPv6 {
		proto = unix.ETH_P_ALL
	}
	conn, err := packet.Listen(ifi, packet.Raw, int(proto), &packet.Config{Filter: filter})
	if err != nil {
		return nil, hint(fmt.Errorf("failed to open a packet socket on %s: %w", ifi.Name, err))
	}
	if raw, err := conn.SyscallConn(); err == nil { // before Linux 4.20, only the filter drops outgoing frames
		_ = raw.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.SOL_PACKET, unix.PACKET_IGNORE_OUTGOING, 1) })
	}
	return conn, nil
}

type packetPort struct {
	conn *packet.Conn
	link link

	gateways map[netip.Prefix][]netip.Addr // by the subnet of announced addresses, because routing rules can depend on it
	expires  time.Time                     // of gateways and isRouter
	isRouter func() bool                   // see forwardsIPv6
}

// gatewaysOf returns the gateways for an address. They are cached briefly, so that a round with many addresses needs few lookups.
func (p *packetPort) gatewaysOf(addr netip.Addr) []netip.Addr {
	if now := time.Now(); now.After(p.expires) {
		p.gateways, p.expires = make(map[netip.Prefix][]netip.Addr), now.Add(time.Second/2)
		p.isRouter = sync.OnceValue(func() bool { return forwardsIPv6(p.link.name) })
	}
	subnet := netip.PrefixFrom(addr, addr.BitLen()-8).Masked()
	if _, known := p.gateways[subnet]; !known {
		p.gateways[subnet] = hostaddr.DefaultGateways(p.link.index, addr)
	}
	return p.gateways[subnet]
}

func (p *packetPort) Announce(addrs []netip.Addr) error {
	var frames [][]byte
	for _, addr := range addrs {
		announcement, gateways := frame.Announcement, p.gatewaysOf(addr)
		if addr.Is6() && p.isRouter() {
			announcement = frame.RouterAnnouncement
		}
		frames = append(frames, announcement(p.link.mac, addr)...)
		// Some gateways ignore announcements, but learn the sender of an ordinary request (RFC 826; RFC 4861 section 7.2.3).
		for _, gateway := range gateways {
			frames = append(frames, frame.Question(p.link.mac, addr, gateway))
		}
	}
	if err := send(p.conn, frames...); err != nil {
		return fmt.Errorf("failed to announce %s on %s: %w", addrs[0], p.link.name, err)
	}
	return nil
}

// forwardsIPv6 reports whether the kernel sets the Router flag in its own advertisements on an interface.
func forwardsIPv6(name string) bool {
	b, _ := os.ReadFile("/proc/sys/net/ipv6/conf/" + name + "/forwarding")
	return len(b) > 0 && b[0] != '0'
}

func (p *packetPort) Close() error { return p.conn.Close() }

// send sends frames with as few system calls as the socket's buffer allows. A frame that the kernel rejects, for example because the
// interface's queue is full, does not keep it from sending the others.
func send(c *packet.Conn, frames ...[]byte) error {
	raw, err := c.SyscallConn()
	if err := errors.Join(err, c.SetWriteDeadline(time.Now().Add(writeTimeout))); err != nil {
		return err
	}
	messages := make([]struct { // struct mmsghdr of sendmmsg(2)
		unix.Msghdr
		_ uint32
	}, len(frames))
	for i, f := range frames {
		messages[i].Iov, messages[i].Iovlen = &unix.Iovec{Base: &f[0]}, 1
		messages[i].Iov.SetLen(len(f))
	}
	var rejected error
	err = raw.Write(func(fd uintptr) (done bool) {
		for len(messages) > 0 {
			n, _, errno := unix.Syscall6(unix.SYS_SENDMMSG, fd, uintptr(unsafe.Pointer(&messages[0])), uintptr(len(messages)), 0, 0, 0)
			if errno == unix.EAGAIN {
				return false
			}
			if errno != 0 {
				n, rejected = 1, os.NewSyscallError("sendmmsg", errno)
			}
			messages = messages[n:]
		}
		return true
	})
	return cmp.Or(err, rejected)
}

// hint adds the missing capability to an error.
func hint(err error) error {
	if errors.Is(err, unix.EPERM) {
		return fmt.Errorf("%w (needs root or CAP_NET_RAW)", err)
	}
	return err
}
