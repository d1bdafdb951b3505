package echo

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/host/dump"
	"github.com/drover-lb/drover/internal/host/hostaddr"
	"github.com/drover-lb/drover/internal/host/linkwatch"
	"github.com/drover-lb/drover/internal/host/sockdiag"
	"github.com/drover-lb/drover/internal/host/tap"
	"github.com/drover-lb/drover/ipvs"
)

// Addresses that represent clients in route lookups. No packet has them. They belong to AS112 (RFC 7535), so no site uses them.
var (
	client4 = netip.MustParseAddr("192.31.196.1")
	client6 = netip.MustParseAddr("2001:4:112::1")
)

// snapLength covers an ICMPv6 error up to the token in the packet that it quotes.
const snapLength = 2 * (40 + icmpHeader)

// wire has the sockets of a [Prober].
type wire struct {
	port   uint16
	prefix uint32 // of all tokens
	tap    int
	// listens is set while the tap sees all packets. That costs time for each, so it is only set while an echo is expected.
	listens bool
	raw     map[int]int // by address family
	routes  *netlink.Handle
	links   <-chan int // indexes of changed interfaces; nil without a subscription
	closed  chan struct{}

	routing *dump.Generation // of everything that routes depend on
	cache   routeCache
	cacheOf uint64 // generation

	neighbours     map[string][]netip.Addr // by link address
	neighboursRead int                     // entries that expireNeighbours has yet to account for
}

func openWire(port uint16, prefix uint32) (*wire, error) {
	routes, err := netlink.NewHandle(unix.NETLINK_ROUTE)
	if err != nil {
		return nil, fmt.Errorf("failed to open a netlink socket: %w", err)
	}
	_ = routes.SetSocketTimeout(Interval) // fails only for an invalid duration
	w := &wire{port: port, listens: true, prefix: prefix, raw: make(map[int]int), routes: routes, closed: make(chan struct{})}
	w.routing = dump.NewGeneration(unix.RTNLGRP_LINK, unix.RTNLGRP_IPV4_ROUTE, unix.RTNLGRP_IPV6_ROUTE, unix.RTNLGRP_IPV4_RULE,
		unix.RTNLGRP_IPV6_RULE, unix.RTNLGRP_NEXTHOP)
	w.tap, err = tap.Open(func(fd int) error { return attachFilter(fd, prefix) })
	if err != nil {
		routes.Close()
		return nil, err
	}
	return w, nil
}

// listen starts or stops the tap, and reports whether it is in that state. A packet socket cannot be unbound, so it gets an unused type.
func (w *wire) listen(on bool) bool {
	etherType := uint16(unix.ETH_P_802_EX1)
	if on {
		etherType = unix.ETH_P_ALL
	}
	if w.listens != on && tap.Bind(w.tap, etherType) == nil {
		w.listens = on
	}
	return w.listens == on
}

// await waits until a packet has arrived, and returns false if the deadline has passed.
func (w *wire) await(deadline time.Time) bool {
	left := time.Until(deadline).Milliseconds()
	if left <= 0 || !w.listens {
		return false
	}
	_, _ = unix.Poll([]unix.PollFd{{Fd: int32(w.tap), Events: unix.POLLIN}}, int(left)) // the caller tries to read in any case
	return true
}

// attachFilter passes only packets with a token, so that no amount of other traffic displaces an echo.
func attachFilter(fd int, prefix uint32) error {
	return tap.SetFilter(fd, []bpf.Instruction{
		bpf.LoadExtension{Num: bpf.ExtProto},
		bpf.JumpIf{Cond: bpf.JumpEqual, Val: unix.ETH_P_IP, SkipFalse: 3},
		bpf.LoadConstant{Dst: bpf.RegX, Val: 20},
		bpf.LoadAbsolute{Off: 9, Size: 1},
		bpf.Jump{Skip: 3},
		bpf.JumpIf{Cond: bpf.JumpEqual, Val: unix.ETH_P_IPV6, SkipFalse: 18},
		bpf.LoadConstant{Dst: bpf.RegX, Val: 40},
		bpf.LoadAbsolute{Off: 6, Size: 1},
		// A is the transport protocol, and X the offset of its header.
		bpf.JumpIf{Cond: bpf.JumpEqual, Val: unix.IPPROTO_ICMP, SkipFalse: 2},
		bpf.LoadIndirect{Off: icmpHeader + 20 + icmpToken, Size: 4},
		bpf.Jump{Skip: 10},
		bpf.JumpIf{Cond: bpf.JumpEqual, Val: unix.IPPROTO_ICMPV6, SkipFalse: 2},
		bpf.LoadIndirect{Off: icmpHeader + 40 + icmpToken, Size: 4},
		bpf.Jump{Skip: 7},
		bpf.JumpIf{Cond: bpf.JumpEqual, Val: unix.IPPROTO_UDP, SkipFalse: 2},
		bpf.LoadIndirect{Off: udpToken, Size: 4},
		bpf.Jump{Skip: 4},
		bpf.LoadIndirect{Off: tcpToken, Size: 4},
		bpf.ALUOpConstant{Op: bpf.ALUOpShiftRight, Val: serialBits},
		bpf.JumpIf{Cond: bpf.JumpEqual, Val: prefix >> serialBits, SkipTrue: 3},
		bpf.LoadIndirect{Off: tcpAck, Size: 4},
		// A may be a token.
		bpf.ALUOpConstant{Op: bpf.ALUOpShiftRight, Val: serialBits},
		bpf.JumpIf{Cond: bpf.JumpEqual, Val: prefix >> serialBits, SkipFalse: 1},
		bpf.RetConstant{Val: snapLength},
		bpf.RetConstant{Val: 0},
	})
}

// arrival is a reply with the link address of its sender.
type arrival struct {
	reply
	sender net.HardwareAddr
}

// maxAddresses limits the result of addressesOf.
const maxAddresses = 4

// neighboursPerRound is how many entries of the neighbour table are read per round, on average.
const neighboursPerRound = 2000

// expireNeighbours starts a round. It keeps the results of searches in a large table for several rounds.
func (w *wire) expireNeighbours() {
	w.neighboursRead = max(w.neighboursRead-neighboursPerRound, 0)
	if w.neighboursRead == 0 {
		w.neighbours = make(map[string][]netip.Addr)
	}
}

// addressesOf returns the addresses of a neighbour in the family of a VIP, apart from that.
func (w *wire) addressesOf(link net.HardwareAddr, vip netip.Addr) []netip.Addr {
	all, known := w.neighbours[string(link)]
	if !known && len(link) > 0 {
		_ = dump.Each(unix.RTM_GETNEIGH, func(m []byte) bool { // after an error, the sender is unknown
			if attrs := m[unix.SizeofNdMsg:]; bytes.Equal(sockdiag.Attribute(attrs, unix.NDA_LLADDR), link) {
				a, _ := netip.AddrFromSlice(sockdiag.Attribute(attrs, unix.NDA_DST))
				all = append(all, a)
			}
			w.neighboursRead++
			return true
		}, &netlink.Ndmsg{})
		w.neighbours[string(link)] = all
	}
	out := slices.DeleteFunc(slices.Clone(all), func(a netip.Addr) bool { return !a.IsGlobalUnicast() || a.Is4() != vip.Is4() || a == vip })
	slices.SortFunc(out, netip.Addr.Compare)
	return out[:min(len(out), maxAddresses)]
}

// receive adds the replies that have arrived from the network, by token.
func (w *wire) receive(replies map[uint32]arrival) {
	var b [snapLength]byte
	for range 16 * MaxProbes { // stacked interfaces deliver a packet several times
		n, from, err := unix.Recvfrom(w.tap, b[:], 0)
		if err != nil {
			break
		}
		link, _ := from.(*unix.SockaddrLinklayer)
		token, r := replyOf(b[:n], w.port)
		if r != missing && link != nil && link.Pkttype == unix.PACKET_HOST && link.Hatype != unix.ARPHRD_LOOPBACK {
			if replies[token].reply != returned {
				replies[token] = arrival{r, link.Addr[:min(int(link.Halen), len(link.Addr))]}
			}
		}
	}
}

// route is the result of a route lookup. All fields are invalid if there is no route.
type route struct {
	gateway netip.Addr
	source  netip.Addr
	link    int
}

// routeCache has routes by destination and source.
type routeCache map[[2]netip.Addr]route

// currentRoutes returns the cache for a round. It keeps the routes to neighbours until the kernel reports a change. Gateways also change
// without a report: by redirects, and when one of several fails.
func (w *wire) currentRoutes() routeCache {
	if generation := w.routing.Poll(); generation != w.cacheOf {
		w.cache, w.cacheOf = make(routeCache), generation
	}
	maps.DeleteFunc(w.cache, func(_ [2]netip.Addr, r route) bool { return r.gateway.IsValid() || !r.source.IsValid() })
	return w.cache
}

func (w *wire) lookUp(to, from netip.Addr, cache routeCache) route {
	r, ok := cache[[2]netip.Addr{to, from}]
	if ok {
		return r
	}
	if hop, err := hostaddr.NextHop(w.routes, to, from); err == nil && hop.Type == unix.RTN_UNICAST {
		r = route{hop.Gateway, hop.Source, hop.Link}
	}
	cache[[2]netip.Addr{to, from}] = r
	return r
}

// changedLinks returns the indexes of the interfaces that have changed since the last call.
func (w *wire) changedLinks() map[int]bool {
	if w.links == nil { // after an error, the next round tries again
		_, w.links, _ = linkwatch.Subscribe(w.closed, func(l netlink.Link, _ bool) int { return l.Attrs().Index })
	}
	for out := make(map[int]bool); ; {
		select {
		case index, ok := <-w.links:
			out[index] = ok
			if !ok {
				w.links = nil
			}
		default:
			return out
		}
	}
}

func (p *Probe) client() netip.Addr {
	if p.VIP.Addr().Is6() {
		return client6
	}
	return client4
}

func (w *wire) routeOf(p *Probe, cache routeCache) route {
	if p.Kind == FromVIP {
		return w.lookUp(p.client(), p.VIP.Addr(), cache)
	}
	return w.lookUp(cmp.Or(p.Server, p.client()), netip.Addr{}, cache)
}

// send sends an echo if there is a route for it, and returns the gateway. counts is false if the attempt proves nothing about the path.
func (w *wire) send(p *Probe, token uint32, cache routeCache) (gateway netip.Addr, counts bool) {
	vip, client := p.VIP.Addr(), p.client()
	if p.Kind == ToServer || p.Kind == ToPort {
		return netip.Addr{}, w.sendToServer(p, token, client, cache)
	}
	r := w.lookUp(client, netip.Addr{}, cache)
	own, from := r.source, r.source
	if p.Kind == FromVIP { // a policy route may apply
		r, from = w.lookUp(client, vip, cache), vip
		if !own.IsValid() {
			own = w.sourceTowards(r.gateway, cache)
		}
	}
	if !r.gateway.IsValid() {
		return r.gateway, true
	}
	if own.BitLen() != vip.BitLen() || !own.IsGlobalUnicast() || own == vip { // the gateway could not send the echo back
		return r.gateway, false
	}
	return r.gateway, w.writeAll(p.packets(own, w.port, token), from, client)
}

func (w *wire) sourceTowards(a netip.Addr, cache routeCache) netip.Addr {
	if !a.IsValid() {
		return a
	}
	return w.lookUp(a, netip.Addr{}, cache).source
}

func (w *wire) sendToServer(p *Probe, token uint32, client netip.Addr, cache routeCache) (counts bool) {
	outer := w.sourceTowards(p.Server, cache)
	if !outer.IsValid() {
		return true
	}
	if p.Via.Forward != ipvs.Tunnel {
		return (outer.Is4() == client.Is4() || p.Via.Forward == ipvs.Masq) && w.writeAll(p.packets(outer, w.port, token), outer, p.Server)
	}
	inner := outer
	if inner.Is4() != client.Is4() {
		inner = w.sourceTowards(client, cache)
	}
	if !inner.IsValid() {
		return false
	}
	packets := p.packets(inner, w.port, token)
	for i := range packets {
		packets[i] = encapsulate(packets[i], outer, w.port, &p.Via)
	}
	return w.writeAll(packets, outer, p.Server)
}

func (w *wire) writeAll(packets [][]byte, from, to netip.Addr) bool {
	for _, packet := range packets {
		if !w.write(packet, from, to) {
			return false
		}
	}
	return true
}

// write sends a packet by the route between two addresses, which may differ from those in its header. It returns false if this host lacks
// the resources. Other errors, for example from a firewall rule, count as a loss.
func (w *wire) write(packet []byte, from, to netip.Addr) bool {
	var family int
	var source []byte
	var address unix.Sockaddr
	if to.Is4() {
		family, address = unix.AF_INET, &unix.SockaddrInet4{Addr: to.As4()}
		source = unix.PktInfo4(&unix.Inet4Pktinfo{Spec_dst: from.As4()})
	} else {
		family, address = unix.AF_INET6, &unix.SockaddrInet6{Addr: to.As16()}
		source = unix.PktInfo6(&unix.Inet6Pktinfo{Addr: from.As16()})
	}
	fd, open := w.raw[family]
	if !open {
		var err error
		fd, err = unix.Socket(family, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, unix.IPPROTO_RAW)
		if err != nil {
			return false
		}
		if family == unix.AF_INET && unix.SetsockoptInt(fd, unix.IPPROTO_IP, unix.IP_NODEFRAG, 1) != nil { // makes IPVS ignore the packets
			_ = unix.Close(fd)
			return false
		}
		w.raw[family] = fd
	}
	return w.listen(true) && !errors.Is(unix.Sendmsg(fd, packet, source, address, 0), unix.ENOMEM)
}

func (w *wire) close() {
	_ = unix.Close(w.tap)
	for _, fd := range w.raw {
		_ = unix.Close(fd)
	}
	w.routes.Close()
	w.routing.Close()
	close(w.closed)
}
