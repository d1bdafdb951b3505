package probe

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/internal/host/hostaddr"
	"github.com/drover-lb/drover/ipvs"
)

// tunnelled reports whether the packets of the probe are encapsulated.
func (w *wire) tunnelled() bool {
	via := &w.target.Place.Via
	return via.Addr.IsValid() && via.Forward == ipvs.Tunnel && w.mark != 0
}

// watchTunnel prepares the diagnosis of a probe through a tunnel, which starts halfway to the timeout if the server has not replied. The
// function takes the error of the probe, and returns a better one if the tunnel is at fault, or may be; otherwise nil.
func (w *wire) watchTunnel(ctx context.Context) func(error) error {
	if !w.tunnelled() {
		return func(error) error { return nil }
	}
	diagnose := sync.OnceValues(func() (through, direct bool) {
		if w.progress.connected.Load() {
			return true, false
		}
		return w.compareTunnel(ctx)
	})
	timer := time.AfterFunc(w.target.Check.Timeout/2, func() { diagnose() })
	return func(err error) error {
		timer.Stop()
		if err == nil || w.progress.connected.Load() {
			return nil
		}
		via := &w.target.Place.Via
		switch through, direct := diagnose(); {
		case through:
		case direct, errors.Is(err, unix.ENOPROTOOPT):
			return &healthcheck.ReplyError{Err: fmt.Errorf("the tunnel does not work: %s responds at its own address, "+
				"but not to %s packets for the VIP; check that its agent has this tunnel, and run drover doctor there", via.Addr, via.TunnelType)}
		case late(ctx, err):
			return fmt.Errorf("no answer within %s: the server is down, or the tunnel does not work", w.target.Check.Timeout)
		}
		return nil
	}
}

// compareTunnel reports whether the server's kernel responds through the tunnel, and otherwise whether it does at its own address.
func (w *wire) compareTunnel(ctx context.Context) (through, direct bool) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	plain := wire{target: &healthcheck.Target{}}
	plain.target.Place.To = netip.AddrPortFrom(w.target.Place.Via.Addr, w.target.Place.To.Port())
	result := make(chan error, 1)
	go func() { result <- plain.syn(ctx) }()
	marked := *w
	marked.ear = nil
	if marked.syn(ctx) == nil {
		return true, false
	}
	return false, <-result == nil
}

// syn sends a TCP SYN, and waits for any reply. No connection results, so the server's program notices nothing: this host's kernel resets
// it, as no socket belongs to it. It requires CAP_NET_RAW.
func (w *wire) syn(ctx context.Context) error {
	to := w.target.Place.To
	d, network := net.Dialer{Control: w.control}, "ip4:tcp"
	if to.Addr().Is6() {
		network = "ip6:tcp"
	}
	source, err := w.source()
	if err != nil {
		return err
	}
	if source.IsValid() {
		d.LocalAddr = &net.IPAddr{IP: source.AsSlice()}
	}
	c, err := d.DialContext(ctx, network, to.Addr().String())
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }()
	stop := context.AfterFunc(ctx, func() { _ = c.SetDeadline(time.Unix(1, 0)) })
	defer stop()
	source, _ = netip.AddrFromSlice(c.LocalAddr().(*net.IPAddr).IP)
	port, err := unusedPort(source.Unmap())
	if err != nil {
		return err
	}
	if w.ear != nil {
		w.ear.expect(source, port)
	}
	sequence := rand.Uint32()
	if _, err := c.Write(synSegment(netip.AddrPortFrom(source.Unmap(), port), to, sequence)); err != nil {
		return err
	}
	for b := make([]byte, 128); ; {
		n, _, err := c.(*net.IPConn).ReadFrom(b) // without the IP header
		if err != nil {
			return err
		}
		if n >= 20 && binary.BigEndian.Uint16(b[2:]) == port && binary.BigEndian.Uint32(b[8:]) == sequence+1 {
			return nil
		}
	}
}

// unusedPort returns a TCP port that no socket has at the moment.
func unusedPort(source netip.Addr) (uint16, error) {
	l, err := net.ListenTCP("tcp", net.TCPAddrFromAddrPort(netip.AddrPortFrom(source, 0)))
	if err != nil {
		return 0, err
	}
	return l.Addr().(*net.TCPAddr).AddrPort().Port(), l.Close()
}

// synSegment returns a TCP header with the flag SYN (RFC 9293, section 3.1).
func synSegment(from, to netip.AddrPort, sequence uint32) []byte {
	b := binary.BigEndian.AppendUint16(nil, from.Port())
	b = binary.BigEndian.AppendUint16(b, to.Port())
	b = binary.BigEndian.AppendUint32(b, sequence)
	b = append(b, 0, 0, 0, 0, 5<<4, 0x02, 0xff, 0xff, 0, 0, 0, 0)
	sum := uint32(unix.IPPROTO_TCP + len(b))
	for word := range slices.Chunk(slices.Concat(from.Addr().AsSlice(), to.Addr().AsSlice(), b), 2) {
		sum += uint32(binary.BigEndian.Uint16(word))
	}
	sum = sum>>16 + sum&0xffff
	binary.BigEndian.PutUint16(b[16:], ^uint16(sum+sum>>16))
	return b
}

// sourceFor returns an address of this host in the family of a VIP, for probes through a server of the other family. It prefers one with a
// subnet, which is unlikely to be a VIP. Without any, the result is invalid.
func sourceFor(vip netip.Addr) (best netip.Addr, err error) {
	list, err := hostaddr.Prefixes()
	for _, p := range list {
		switch a := p.Addr(); {
		case a == vip, a.BitLen() != vip.BitLen(), !a.IsGlobalUnicast():
		case !p.IsSingleIP():
			return a, nil
		default:
			best = a
		}
	}
	return best, err
}
