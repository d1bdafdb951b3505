// Package reach checks whether a director can reach real servers. One that reaches none leaves the VIPs to one that does.
package reach

import (
	"context"
	"iter"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/api/healthcheck/probe"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/arp"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/internal/conf/checks"
	"github.com/drover-lb/drover/internal/host/hostaddr"
	"github.com/drover-lb/drover/internal/wakeup"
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
	// namedTimeout limits the attempt with the servers that another director names. It delays the failover of a director that is cut off.
	namedTimeout = reachTimeout / 4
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
	tick := wakeup.NewTicker(reachInterval)
	defer tick.Stop()
	misses, interval := 0, reachInterval
	var better peerReach
	var firstMiss time.Time
	for {
		if misses == 0 {
			firstMiss = time.Now()
		}
		now := r.try(ctx, reachInterval).Reach
		if now.Reached == 0 && now.Asked > 0 {
			misses++
			if misses >= reachFailures {
				better = r.findBetter(ctx, better.name)
			}
			if r.findOutsideSample(ctx, better.Servers, firstMiss) {
				now.Reached = 1
			}
		}
		if ctx.Err() != nil {
			return
		}
		if now.Reached > 0 || now.Asked == 0 {
			misses, better = 0, peerReach{}
		}
		news := r.publish(now)
		if r.o.Standalone {
			interval = min(2*interval, maxReachInterval)
			if news {
				interval = reachInterval
			}
			tick.Reset(interval)
		}
		r.o.Report(better.reason(now))
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// publish stores the result of a round, and reports whether it has changed.
func (r *Checker) publish(now gossip.Reach) (news bool) {
	r.mu.Lock()
	news = r.last != now
	r.last = now
	r.mu.Unlock()
	if news {
		r.o.Changed()
	}
	return news
}

// result is the outcome of a round, and the response to a request of [gossip.KindReach].
type result struct {
	gossip.Reach
	Servers []netip.Addr `json:"servers,omitempty"` // that have responded
}

// try runs one round. A server whose check has received a reply within maxAge is not tried.
func (r *Checker) try(ctx context.Context, maxAge time.Duration) result {
	s := r.o.Spec()
	var own map[netip.Addr]bool
	if len(s.Services) > 0 {
		own, _ = hostaddr.Set() // after an error, servers on this host are tried too
	}
	r.mu.Lock()
	list := r.chosen.update(s, own)
	r.mu.Unlock()
	checked := r.checked(s, func(a netip.Addr) bool { return slices.Contains(list, a) })
	reached := r.responders(ctx, list, checked, maxAge, reachTimeout)
	r.keep(reached)
	return result{gossip.Reach{Asked: len(list), Reached: len(reached)}, reached}
}

// keep makes one of the servers that have responded a part of the next rounds.
func (r *Checker) keep(reached []netip.Addr) {
	if len(reached) == 0 {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.chosen.preferred = slices.MinFunc(reached, netip.Addr.Compare)
}

// findOutsideSample reports whether a server responds that the last round has not tried, as all those that it has tried may be dead. It
// looks for a reply to a check after since, and else tries the servers that another director has named.
func (r *Checker) findOutsideSample(ctx context.Context, named []netip.Addr, since time.Time) bool {
	r.mu.Lock()
	untried := r.chosen.untried()
	r.mu.Unlock()
	var reached []netip.Addr
	for server, last := range r.checked(r.o.Spec(), untried) {
		if last.replied && last.when.After(since) {
			reached = append(reached, server)
		}
	}
	named = slices.DeleteFunc(slices.Clone(named), func(a netip.Addr) bool { return !untried(a) })
	if len(reached) == 0 {
		reached = r.responders(ctx, named[:min(len(named), reachServers)], nil, 0, namedTimeout)
	}
	r.keep(reached)
	return len(reached) > 0
}

// checked returns the latest results of the checks of the selected servers.
func (r *Checker) checked(s *spec.Spec, selected func(netip.Addr) bool) map[netip.Addr]contact {
	if r.o.Checks == nil {
		return nil
	}
	return contacts(s, func(k ipvs.Key) iter.Seq2[ipvs.DestKey, healthcheck.LastCheck] {
		return r.o.Checks.LastChecksOf(k, selected)
	})
}

// contact is the latest result of the checks of a real server.
type contact struct {
	when    time.Time
	replied bool
}

// contacts returns the latest results of the checks by server. It omits services whose checks can succeed without a reply.
func contacts(s *spec.Spec, last func(ipvs.Key) iter.Seq2[ipvs.DestKey, healthcheck.LastCheck]) map[netip.Addr]contact {
	out := make(map[netip.Addr]contact)
	for i := range s.Services {
		svc := &s.Services[i]
		if !svc.Checked() || slices.ContainsFunc(svc.Checks, func(c spec.Check) bool {
			return c.ReplyOptional || c.Kind == checks.ScriptKind || c.Kind == spec.CheckTunnel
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

// responders returns the servers that have replied to a check within maxAge, or else respond to ARP or an echo request. It
// opens no connections, because some servers count them as failed logins.
func (r *Checker) responders(ctx context.Context, list []netip.Addr, checked map[netip.Addr]contact,
	maxAge, timeout time.Duration,
) []netip.Addr {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var reached, unknown []netip.Addr
	for _, a := range list {
		if last := checked[a]; last.replied && time.Since(last.when) < maxAge {
			reached = append(reached, a)
		} else {
			unknown = append(unknown, a)
		}
	}
	if r.o.Offline {
		return reached
	}
	var mu sync.Mutex // guards reached
	add := func(servers ...netip.Addr) {
		mu.Lock()
		defer mu.Unlock()
		reached = append(reached, servers...)
	}
	var wg sync.WaitGroup
	for link, servers := range groupByLink(unknown) {
		wg.Go(func() {
			if link.name != "" {
				if found, err := arp.Responders(ctx, link.name, servers, timeout); err == nil {
					add(found...)
					return
				}
			}
			for _, server := range servers {
				wg.Go(func() {
					// A router may block ICMP, so the latest check counts regardless of its age: standby directors check rarely.
					if checked[server].replied || respondsToPing(ctx, server) {
						add(server)
					}
				})
			}
		})
	}
	wg.Wait()
	return reached
}

// Absent returns the servers that are in a network of this host, but respond neither to ARP nor to neighbour discovery.
func (r *Checker) Absent(ctx context.Context, servers []netip.Addr) []netip.Addr {
	if r.o.Offline {
		return nil
	}
	var neighbours []netip.Addr
	for link, list := range groupByLink(servers) {
		if link.name != "" {
			neighbours = append(neighbours, list...)
		}
	}
	found := r.responders(ctx, neighbours, nil, 0, reachTimeout)
	return slices.DeleteFunc(neighbours, func(a netip.Addr) bool { return slices.Contains(found, a) })
}

func respondsToPing(ctx context.Context, server netip.Addr) bool {
	ping := healthcheck.Target{Check: spec.Check{Check: checks.Check{Kind: checks.ICMP}}, Place: spec.Place{To: netip.AddrPortFrom(server, 0)}}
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
		if hop, err := hostaddr.NextHop(h, server, netip.Addr{}); err == nil && hop.Direct(server) {
			index := hop.Link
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
