package arp

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"time"

	"github.com/mdlayher/packet"
	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/arp/frame"
	"github.com/drover-lb/drover/internal/host/hostaddr"
)

// MaxAnswers limits how many different MACs a probe distinguishes.
const MaxAnswers = 1024

// DefaultInterval is the interval between the requests of a probe.
const DefaultInterval = 200 * time.Millisecond

// Answer is a MAC that claimed the address.
type Answer struct {
	MAC     frame.MAC
	First   time.Duration // time of the first frame, since the first request
	Last    time.Duration // time of the latest frame
	Count   int           // frames
	Unasked int           // frames that were announcements, or requests sent from the address
}

// Result is the result of a probe.
type Result struct {
	Interface string
	Addr      netip.Addr
	Source    netip.Addr // source address of the requests; invalid if the interface has no suitable one
	Asked     int
	Answers   []Answer // in the order of their first frames
	More      bool     // there were more than MaxAnswers
}

// Prober queries which hosts claim an address. The zero value is ready to use.
type Prober struct {
	Interval time.Duration // between requests, at least 1 ms; default DefaultInterval
	Count    int           // number of requests; 0: as many as fit into the window
	// Notify, if not nil, is called for every frame that claims the address. It must return quickly.
	Notify func(mac frame.MAC, kind frame.Kind, after time.Duration)
}

// Probe sends requests for addr on an interface, and listens for the duration of window. It returns every MAC that claims the
// address, in responses or other frames, except this host's own. If ctx ends earlier, Probe returns without an error.
//
// For IPv4, every other request is an ARP probe (RFC 5227), which has no sender address. Some hosts only respond to that, because they
// ignore requests from an address in another subnet. The other requests are sent from an address of the interface in the subnet of addr, if
// there is one, like the requests of an ordinary neighbour. For IPv6, requests are sent from a link-local address, so that only this host
// receives the responses. Without one, they use duplicate address detection, whose responses go to all nodes.
func (p Prober) Probe(ctx context.Context, iface string, addr netip.Addr, window time.Duration) (Result, error) {
	res := Result{Interface: iface, Addr: addr}
	if p.Interval == 0 {
		p.Interval = DefaultInterval
	}
	switch {
	case !isHostAddr(addr):
		return res, errNoHostAddr(addr)
	case window <= 0 || p.Interval < time.Millisecond || p.Count < 0:
		return res, fmt.Errorf("window %s, interval %s, count %d: must be above 0, at least 1ms, at least 0", window, p.Interval, p.Count)
	}
	conn, mac, err := listenForClaims(iface, &res)
	if err != nil {
		return res, err
	}
	defer conn.Close()
	start := time.Now()
	stop := context.AfterFunc(ctx, func() { _ = conn.SetReadDeadline(start) })
	defer stop()

	end := start.Add(window)
	ask := start
	buf := make([]byte, 2048)
	for {
		now := time.Now()
		if ctx.Err() != nil || !now.Before(end) {
			return res, nil
		}
		if !now.Before(ask) && (p.Count == 0 || res.Asked < p.Count) {
			if err := res.ask(conn, mac); err != nil {
				return res, err
			}
			// If a request is late, the next one does not follow immediately.
			ask = start.Add(p.Interval * (time.Since(start)/p.Interval + 1))
		}
		deadline := end
		if (p.Count == 0 || res.Asked < p.Count) && ask.Before(end) {
			deadline = ask
		}
		if err := conn.SetReadDeadline(deadline); err != nil {
			return res, err
		}
		if ctx.Err() != nil { // the deadline may have been set just before this one
			return res, nil
		}
		n, _, err := conn.ReadFrom(buf)
		if err != nil {
			if errors.Is(err, os.ErrDeadlineExceeded) {
				continue
			}
			return res, fmt.Errorf("failed to listen on %s: %w", iface, err)
		}
		c, ok := frame.ParseClaim(buf[:n])
		if !ok || c.Addr != addr || c.MAC == mac {
			continue
		}
		after := time.Since(start)
		res.add(c, after)
		if p.Notify != nil {
			p.Notify(c.MAC, c.Kind, after)
		}
	}
}

// isHostAddr reports whether a host on a link can have addr.
func isHostAddr(addr netip.Addr) bool {
	return addr.IsValid() && !addr.IsUnspecified() && !addr.IsMulticast() && !addr.IsLoopback() && !addr.Is4In6() && addr.Zone() == ""
}

func errNoHostAddr(addr netip.Addr) error {
	return fmt.Errorf("%s is not an address that a host on a link can have", addr)
}

// listenForClaims opens a socket for the frames that can claim the addresses of results, which have the same family, and selects the
// source addresses of their requests. mac is the interface's.
func listenForClaims(iface string, results ...*Result) (conn *packet.Conn, mac frame.MAC, err error) {
	ifi, err := hostaddr.Interface(iface)
	if err != nil {
		return nil, mac, fmt.Errorf("interface %q: %w", iface, err)
	}
	mac, ok := frame.Ethernet(ifi)
	if !ok {
		return nil, mac, fmt.Errorf("interface %q: %w", iface, errNotEthernet)
	}
	if ifi.Flags&net.FlagUp == 0 || ifi.Flags&net.FlagRunning == 0 {
		return nil, mac, fmt.Errorf("interface %q: %w", iface, errDown)
	}
	addrs, err := hostaddr.Of(ifi)
	if err != nil {
		return nil, mac, fmt.Errorf("failed to list the addresses of %q: %w", iface, err)
	}
	targets := make([]netip.Addr, len(results))
	for i, r := range results {
		r.Source, targets[i] = source(addrs, r.Addr), r.Addr
	}
	filter, proto := claimFilter(targets...)
	conn, err = openSocket(ifi, proto, filter)
	return conn, mac, err
}

// ask sends the next request.
func (r *Result) ask(conn *packet.Conn, mac frame.MAC) error {
	from := r.Source
	if r.Addr.Is4() && r.Asked%2 == 1 {
		from = netip.Addr{}
	}
	if err := send(conn, frame.Question(mac, from, r.Addr)); err != nil {
		return fmt.Errorf("failed to send a request for %s on %s: %w", r.Addr, r.Interface, err)
	}
	r.Asked++
	return nil
}

func (r *Result) add(c frame.Claim, after time.Duration) {
	i := slices.IndexFunc(r.Answers, func(a Answer) bool { return a.MAC == c.MAC })
	if i < 0 {
		if len(r.Answers) == MaxAnswers {
			r.More = true
			return
		}
		i = len(r.Answers)
		r.Answers = append(r.Answers, Answer{MAC: c.MAC, First: after})
	}
	a := &r.Answers[i]
	a.Last = after
	a.Count++
	// A response to duplicate address detection looks like an announcement.
	if c.Kind == frame.AskedAsOwner || c.Kind == frame.Announced && (r.Addr.Is4() || r.Source.IsValid()) {
		a.Unasked++
	}
}

// source selects the source address for requests for target from the addresses of the interface. It never selects target itself,
// because that would claim it.
func source(addrs []netip.Prefix, target netip.Addr) netip.Addr {
	for _, p := range addrs {
		switch own := p.Addr(); {
		case own == target || own.Is4() != target.Is4():
		case target.Is6() && own.IsLinkLocalUnicast():
			return own
		case target.Is4() && p.Contains(target):
			return own
		}
	}
	return netip.Addr{}
}

// claimFilter makes the kernel drop frames that cannot claim one of addrs, which are almost all frames on a busy host.
func claimFilter(addrs ...netip.Addr) ([]bpf.RawInstruction, frame.EtherType) {
	const all = 2048
	prog, proto := []bpf.Instruction{ // sees all frames; see openSocket
		bpf.LoadExtension{Num: bpf.ExtProto},
		bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: uint32(frame.TypeIPv6), SkipTrue: 12},
		bpf.LoadAbsolute{Off: frame.HeaderLen + 6, Size: 1}, // next header
		bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: 58, SkipTrue: 10},
		bpf.LoadExtension{Num: bpf.ExtType},
		bpf.JumpIf{Cond: bpf.JumpEqual, Val: unix.PACKET_OUTGOING, SkipTrue: 8},
		bpf.LoadExtension{Num: bpf.ExtVLANTagPresent},
		bpf.JumpIf{Cond: bpf.JumpEqual, Val: 0, SkipTrue: 2},
		bpf.LoadExtension{Num: bpf.ExtVLANTag},
		bpf.JumpIf{Cond: bpf.JumpBitsSet, Val: 0xfff, SkipTrue: 4}, // a VLAN is another link
		bpf.LoadAbsolute{Off: frame.HeaderLen + 40, Size: 1},       // ICMPv6 type: 135 solicitation, 136 advertisement
		bpf.JumpIf{Cond: bpf.JumpEqual, Val: 135, SkipTrue: 1},
		bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: 136, SkipTrue: 1},
		bpf.RetConstant{Val: all},
		bpf.RetConstant{Val: 0},
	}, frame.TypeIPv6
	if addrs[0].Is4() {
		prog, proto = []bpf.Instruction{bpf.LoadAbsolute{Off: frame.HeaderLen + 14, Size: 4}}, frame.TypeARP // sender's address
		for _, addr := range addrs {
			prog = append(prog,
				bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: binary.BigEndian.Uint32(addr.AsSlice()), SkipTrue: 1},
				bpf.RetConstant{Val: all})
		}
		prog = append(prog, bpf.RetConstant{Val: 0})
	}
	raw, err := bpf.Assemble(prog)
	if err != nil {
		panic(fmt.Sprintf("arp: %v", err))
	}
	return raw, proto
}
