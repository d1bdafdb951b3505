// Package reach checks whether a director can reach real servers. One that reaches none leaves the VIPs to one that does.
package reach

import (
	"context"
	"iter"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/arp"
	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/controller/health/probe"
	"github.com/drover-lb/drover/controller/spec"
	"github.com/drover-lb/drover/internal/gossip"
	"github.com/drover-lb/drover/internal/hostaddr"
	"github.com/drover-lb/drover/ipvs"
)

const (
	// reachInterval is how often the director checks that it reaches real servers.
	reachInterval = 2 * time.Second
	// maxReachInterval limits the interval of a standalone director, which doubles while the result stays the same. Only its verdict
	// depends on the result, as no other director could take over.
	maxReachInterval = 16 * time.Second
	// reachTimeout limits the duration of one attempt.
	reachTimeout = time.Second
	// reachServers limits the number of real servers per round, because one response is enough.
	reachServers = 8
	// reachFailures is the number of rounds without a response after which this director considers itself partitioned.
	reachFailures = 2
)

// Options are the inputs of a [Checker].
type Options struct {
	Spec       func() *spec.Spec // in force, with the members of pools
	Checks     *health.Engine    // nil: none
	Standalone bool
	Offline    bool   // send no packets, and only use the results of checks
	Changed    func() // called when the result has changed
	// Others returns the announcements of the other directors that gossip considers alive.
	Others func() map[string]gossip.Director
	// Request sends a request to another director, as [cluster.Node.Request] does.
	Request func(ctx context.Context, to string, kind byte, payload []byte) ([]byte, error)
	// Report is called after each round with the reason why this director must not be active; "" if there is none.
	Report func(why string)
}

// Checker tries some real servers at regular intervals.
type Checker struct {
	o Options

	mu     sync.Mutex // guards what follows
	last   gossip.Reach
	chosen reachTargets
}

// New returns a Checker without a result.
func New(o Options) *Checker { return &Checker{o: o} }

// Result returns the result of the last round; nil if no real server was tried.
func (r *Checker) Result() *gossip.Reach {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.last.Asked == 0 {
		return nil
	}
	out := r.last
	return &out
}

// Run tries some real servers in each round, until ctx ends.
func (r *Checker) Run(ctx context.Context) {
	tick := time.NewTicker(reachInterval)
	defer tick.Stop()
	misses, interval := 0, reachInterval
	var better peerReach
	for {
		now := r.try(ctx, reachInterval)
		if ctx.Err() != nil {
			return
		}
		if misses++; now.Reached > 0 || now.Asked == 0 {
			misses = 0
		}
		r.mu.Lock()
		news := r.last != now
		r.last = now
		r.mu.Unlock()
		if news {
			r.o.Changed()
		}
		if r.o.Standalone {
			if interval = min(2*interval, maxReachInterval); news {
				interval = reachInterval
			}
			tick.Reset(interval)
		}
		if misses >= reachFailures {
			better = r.findBetter(ctx, better.name)
		} else {
			better = peerReach{}
		}
		if ctx.Err() != nil {
			return
		}
		r.o.Report(better.reason(now))
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// try runs one round. A server whose check has received a reply within maxAge is not tried.
func (r *Checker) try(ctx context.Context, maxAge time.Duration) gossip.Reach {
	s := r.o.Spec()
	own, _ := hostaddr.Set() // after an error, servers on this host are tried too
	r.mu.Lock()
	list := r.chosen.update(s, own)
	r.mu.Unlock()
	var checked map[netip.Addr]contact
	if r.o.Checks != nil {
		listed := func(a netip.Addr) bool {
			return slices.ContainsFunc(list, func(x netip.AddrPort) bool { return x.Addr() == a })
		}
		checked = contacts(s, func(k ipvs.Key) iter.Seq2[ipvs.DestKey, health.LastCheck] { return r.o.Checks.LastChecksOf(k, listed) })
	}
	return gossip.Reach{Asked: len(list), Reached: r.countReached(ctx, list, checked, maxAge)}
}

// reachTargets remembers the result of [targets], which sorts all real servers.
type reachTargets struct {
	spec *spec.Spec
	own  map[netip.Addr]bool
	list []netip.AddrPort
}

// update returns the real servers to try. own has the addresses of this host.
func (t *reachTargets) update(s *spec.Spec, own map[netip.Addr]bool) []netip.AddrPort {
	if t.spec == nil || !t.spec.Equal(s) || !maps.Equal(t.own, own) {
		t.list = targets(s, among(own))
	}
	t.spec, t.own = s, own
	return t.list
}

// targets returns the real servers to try, spread evenly over all real servers except those on this host.
func targets(s *spec.Spec, local func(netip.Addr) bool) []netip.AddrPort {
	var all []netip.AddrPort
	for i := range s.Services {
		for _, r := range s.Services[i].RealServers {
			if !local(r.Addr) {
				all = append(all, netip.AddrPortFrom(r.Addr, max(r.Port, 1)))
			}
		}
	}
	slices.SortFunc(all, netip.AddrPort.Compare)
	all = slices.CompactFunc(all, func(a, b netip.AddrPort) bool { return a.Addr() == b.Addr() })
	if len(all) <= reachServers {
		return all
	}
	out := make([]netip.AddrPort, reachServers)
	for i := range out {
		out[i] = all[i*len(all)/reachServers]
	}
	return out
}

// Local returns a function that reports whether an address belongs to this host.
func Local() func(netip.Addr) bool {
	own, _ := hostaddr.Set() // after an error, only loopback addresses count as local
	return among(own)
}

// among returns a function that reports whether an address is one of own, or a loopback address.
func among(own map[netip.Addr]bool) func(netip.Addr) bool {
	return func(a netip.Addr) bool { return own[a] || a.IsLoopback() }
}

// contact is the latest result of the checks of a real server.
type contact struct {
	when    time.Time
	replied bool
}

// contacts returns the latest results of the checks by server. It omits services whose checks can succeed without a reply.
func contacts(s *spec.Spec, last func(ipvs.Key) iter.Seq2[ipvs.DestKey, health.LastCheck]) map[netip.Addr]contact {
	out := make(map[netip.Addr]contact)
	for i := range s.Services {
		svc := &s.Services[i]
		if !svc.Checked() || slices.ContainsFunc(svc.Checks, func(c spec.Check) bool {
			return c.ReplyOptional || c.Kind == spec.CheckScript || c.Kind == spec.CheckTunnel
		}) {
			continue
		}
		for server, x := range last(svc.Key) {
			if x.When.After(out[server.Addr].when) {
				out[server.Addr] = contact{x.When, x.Replied}
			}
		}
	}
	return out
}

// countReached returns the number of servers that have replied to a check within maxAge, or else respond to ARP or an echo request. It
// opens no connections, because some servers count them as failed logins.
func (r *Checker) countReached(ctx context.Context, list []netip.AddrPort, checked map[netip.Addr]contact, maxAge time.Duration) int {
	ctx, cancel := context.WithTimeout(ctx, reachTimeout)
	defer cancel()
	var unknown []netip.Addr
	for _, a := range list {
		if last := checked[a.Addr()]; !last.replied || time.Since(last.when) >= maxAge {
			unknown = append(unknown, a.Addr())
		}
	}
	if r.o.Offline {
		return len(list) - len(unknown)
	}
	var n atomic.Int64
	var wg sync.WaitGroup
	for link, servers := range groupByLink(unknown) {
		wg.Go(func() {
			if link.name != "" {
				if found, err := arp.Responders(ctx, link.name, servers, reachTimeout); err == nil {
					n.Add(int64(len(found)))
					return
				}
			}
			for _, server := range servers {
				wg.Go(func() {
					// A router may block ICMP, so the latest check counts regardless of its age: standby directors check rarely.
					if checked[server].replied || respondsToPing(ctx, server) {
						n.Add(1)
					}
				})
			}
		})
	}
	wg.Wait()
	return len(list) - len(unknown) + int(n.Load())
}

func respondsToPing(ctx context.Context, server netip.Addr) bool {
	ping := health.Target{Check: spec.Check{Kind: spec.CheckICMP}, Place: spec.Place{To: netip.AddrPortFrom(server, 0)}}
	_, err := new(probe.Prober).Probe(ctx, ping, 0)
	return err == nil
}

// serverLink is an Ethernet interface on which servers of one address family are reached without a router. name is "" for all others.
type serverLink struct {
	name string
	ipv4 bool
}

// groupByLink returns servers by the interface on which they are neighbours.
func groupByLink(servers []netip.Addr) map[serverLink][]netip.Addr {
	if len(servers) == 0 {
		return nil
	}
	h, err := netlink.NewHandle(unix.NETLINK_ROUTE)
	if err != nil {
		return map[serverLink][]netip.Addr{{}: servers}
	}
	defer h.Close()
	names := make(map[int]string) // by index
	out := make(map[serverLink][]netip.Addr)
	for _, server := range servers {
		link := serverLink{ipv4: server.Is4()}
		routes, err := h.RouteGet(server.AsSlice())
		if err == nil && len(routes) > 0 && (routes[0].Gw == nil || routes[0].Gw.Equal(server.AsSlice())) && routes[0].Via == nil {
			index := routes[0].LinkIndex
			if _, known := names[index]; !known {
				names[index] = ethernetName(h, index)
			}
			link.name = names[index]
		}
		out[link] = append(out[link], server)
	}
	return out
}

// ethernetName returns the name of an interface; "" unless it is an Ethernet interface.
func ethernetName(h *netlink.Handle, index int) string {
	link, err := h.LinkByIndex(index)
	if err != nil || link.Attrs().EncapType != "ether" {
		return ""
	}
	return link.Attrs().Name
}
