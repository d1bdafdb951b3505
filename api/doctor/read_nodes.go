package doctor

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/arp"
	"github.com/drover-lb/drover/internal/host/dump"
)

const (
	atOnce  = 64   // concurrent queries of nodes or VIPs
	maxVIPs = 1024 // limit of ARP queries
)

// forEach calls f for 0 to n-1 concurrently, and returns when all calls have ended.
func forEach(n int, f func(i int)) {
	var wg sync.WaitGroup
	slots := make(chan struct{}, atOnce)
	for i := range n {
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			f(i)
		})
	}
	wg.Wait()
}

// readNodes connects to the ports of the other voters, and pings them.
func readNodes(f *Facts) func(context.Context) (func(*Facts), error) {
	return func(ctx context.Context) (func(*Facts), error) {
		c := f.cluster()
		if c == nil {
			return nil, nil
		}
		var out []Node
		for _, v := range c.Peers() {
			if v.Name != c.Name && !f.local(v.Address.Addr()) {
				out = append(out, Node{Voter: v})
			}
		}
		errs := make([]error, len(out))
		forEach(len(out), func(i int) {
			n := &out[i]
			n.measureRTT(ctx)
			n.Ping, errs[i] = f.ping(ctx, n.Address.Addr(), 0)
		})
		return func(f *Facts) { f.Nodes = out }, errors.Join(errs...)
	}
}

// local reports whether this host has an address.
func (f *Facts) local(a netip.Addr) bool {
	return slices.ContainsFunc(f.Links, func(l Link) bool { return l.has(a) })
}

// measureRTT connects a few times to the cluster port of a node.
func (n *Node) measureRTT(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, patient+quiet) // a lost SYN is retransmitted after a second
	defer cancel()
	for range 3 {
		start := time.Now()
		c, err := (&net.Dialer{}).DialContext(ctx, "tcp", n.Address.String())
		if err != nil {
			if n.RTT == 0 { // otherwise only a later attempt has timed out
				n.Refused = errors.Is(err, unix.ECONNREFUSED)
				n.Silent = !n.Refused
			}
			return
		}
		rtt := time.Since(start)
		c.Close()
		if n.RTT == 0 || rtt < n.RTT {
			n.RTT = rtt
		}
	}
}

// readAnswers finds the hosts that answer for the VIPs.
func readAnswers(f *Facts) func(context.Context) (func(*Facts), error) {
	return func(ctx context.Context) (func(*Facts), error) {
		var out []Answers
		var errs []error
		for _, v := range append(f.directorVIPs(), f.realServerVIPs()...) {
			a, l := v.prefix.Addr(), f.link(v.link)
			switch {
			case v.routed, slices.ContainsFunc(out, func(x Answers) bool { return x.VIP == a }):
			case l == nil || !l.Up || !l.Carrier || !l.Ethernet: // another check reports it
			case len(out) == maxVIPs:
				errs = append(errs, fmt.Errorf("%s and further ones were skipped: the limit is %d", a, maxVIPs))
			default:
				out = append(out, Answers{VIP: a, Link: l.Name, Self: l.ARP && l.has(a)})
			}
			if len(out) == maxVIPs && len(errs) > 0 {
				break
			}
		}
		failed := make([]error, len(out))
		forEach(len(out), func(i int) { failed[i] = out[i].ask(ctx) })
		var known []Answers
		for i := range out {
			if failed[i] == nil {
				out[i].identify(ctx, f.Servers)
				known = append(known, out[i])
			}
		}
		return func(f *Facts) { f.Answers = known }, errors.Join(append(errs, failed...)...)
	}
}

// identify finds the real servers among several hosts that answer for a VIP. The neighbour table lacks servers without recent traffic.
func (a *Answers) identify(ctx context.Context, servers []Server) {
	contested := len(a.Others) > 1 || a.Self
	if !contested || !slices.ContainsFunc(a.Others, func(h Host) bool { return !h.Addr.IsValid() }) {
		return
	}
	results := make([]arp.Result, len(servers))
	forEach(len(servers), func(i int) {
		results[i], _ = arp.Prober{Interval: quiet / 3}.Probe(ctx, a.Link, servers[i].Addr, quiet) // after an error, the MAC is shown
	})
	for i := range a.Others {
		h := &a.Others[i]
		for _, r := range results {
			same := slices.ContainsFunc(r.Answers, func(x arp.Answer) bool { return x.MAC == h.MAC })
			if same && !h.Addr.IsValid() && r.Addr.Is4() == a.VIP.Is4() {
				h.Addr = r.Addr
			}
		}
	}
}

// ask finds the hosts that answer for a VIP. Unless there is exactly one, it repeats the request and waits longer: a reply may be late or
// lost, or the VIP may be moving between directors.
func (a *Answers) ask(ctx context.Context) error {
	for _, window := range []time.Duration{quiet, patient} {
		r, err := arp.Prober{Interval: quiet / 3}.Probe(ctx, a.Link, a.VIP, window)
		if err != nil {
			return fmt.Errorf("%s: %w", a.VIP, err)
		}
		if ctx.Err() != nil { // the caller has cancelled it
			return fmt.Errorf("%s: %w", a.VIP, context.Cause(ctx))
		}
		a.Others = nil
		for _, x := range r.Answers {
			a.Others = append(a.Others, Host{MAC: x.MAC})
		}
		if n := len(a.Others); a.Self && n == 0 || !a.Self && n == 1 {
			return nil
		}
	}
	ifi, err := net.InterfaceByName(a.Link)
	if err != nil {
		return err
	}
	list, err := dump.All(func() ([]netlink.Neigh, error) { return netlink.NeighList(ifi.Index, netlink.FAMILY_ALL) })
	if err != nil {
		return fmt.Errorf("the neighbours on %s: %w", a.Link, err)
	}
	for i := range a.Others {
		for _, n := range list {
			if ip, ok := netip.AddrFromSlice(n.IP); ok && ip.Unmap() != a.VIP && !ip.IsLinkLocalUnicast() && slices.Equal(n.HardwareAddr, a.Others[i].MAC[:]) {
				a.Others[i].Addr = ip.Unmap()
			}
		}
	}
	return nil
}
