package flood

import (
	"context"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/clustertest"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/cluster/gossip/gossiptest"
	"github.com/drover-lb/drover/controller/admission"
	"github.com/drover-lb/drover/internal/host/memlimit"
	"github.com/drover-lb/drover/internal/problem"
	"github.com/drover-lb/drover/internal/testutil/runtest"
	"github.com/drover-lb/drover/ipvs"
)

const (
	mib      = 1 << 20
	tick     = 20 * time.Millisecond
	realSize = 350 // of an entry, which the guard underestimates
)

// host models the memory and the connection table of a director.
type host struct {
	node   *cluster.Node
	served Served

	mu                sync.Mutex
	total, programs   int64
	active            bool
	byAge             []int64 // the entries of each tick, the oldest first
	entries, listings int64
	scheduled         uint64
	armed             *admission.Served
	limit             admission.Limit
	table             []ipvs.Connection
}

func (h *host) locked(f func()) { h.mu.Lock(); defer h.mu.Unlock(); f() }

func (h *host) Services(context.Context) (out []ipvs.ServiceEntry, _ error) {
	h.locked(func() {
		h.listings++
		out = []ipvs.ServiceEntry{{Destinations: []ipvs.DestinationEntry{{Counts: ipvs.Counts{Inactive: uint32(h.entries)}}}}}
	})
	return out, nil
}

func (h *host) ScheduledConnections() (n uint64, _ error) {
	h.locked(func() { n = h.scheduled })
	return n, nil
}
func (h *host) Arm(s *admission.Served)       { h.locked(func() { h.armed = s }) }
func (h *host) Limit(l admission.Limit) error { h.locked(func() { h.limit = l }); return nil }

func (h *host) Timeouts(context.Context) (ipvs.Timeouts, error) {
	return ipvs.Timeouts{UDP: 5 * time.Minute}, nil
}

func (h *host) memory() (m memlimit.Host) {
	h.locked(func() { m = memlimit.Host{Total: h.total, Available: h.total - h.programs - h.entries*realSize} })
	return m
}

func start(t *testing.T, net *clustertest.Network, name string, h *host) *host {
	h.node, _ = gossiptest.Join(t, net, name, cluster.Director, gossiptest.Seeds(1)...)
	s := &spec.Spec{Services: []spec.Service{{Service: ipvs.Service{Key: ipvs.Key{Protocol: ipvs.UDP}}}}}
	runtest.Start(t, New(Options{Kernel: h, Filter: h, Served: &h.served, Memory: h.memory, Node: h.node, Log: slog.New(slog.DiscardHandler),
		Specification: func() *spec.Spec { return s }, Copies: func() []string { return []string{"d1", "d2"} },
		Receives: func() func(*spec.Service) bool { return func(*spec.Service) bool { return h.active } },
		Connections: func(_ context.Context, visit func(*ipvs.Connection) bool) (bool, error) {
			return !slices.ContainsFunc(h.table, func(c ipvs.Connection) bool { return !visit(&c) }), nil
		}}).Run)
	time.Sleep(3 * time.Second)
	return h
}

// traffic is a number of new flows per second, of served clients and of others, with the lifetime of their entries.
type traffic struct {
	served, others int64
	life           time.Duration
}

// result is what has happened to some traffic.
type result struct {
	refusedServed, refusedOthers int64
	leastFree                    int64 // bytes, on any host
	warned, refused              time.Duration
}

// play sends traffic to the first host. The others copy its table.
func play(x traffic, d time.Duration, hosts ...*host) result {
	r, h := result{leastFree: 1 << 62}, hosts[0]
	for elapsed := tick; elapsed <= d; elapsed += tick {
		time.Sleep(tick)
		served, others := x.served*int64(tick)/int64(time.Second), x.others*int64(tick)/int64(time.Second)
		h.locked(func() {
			if h.armed != nil && h.limit >= admission.AdmitServed {
				r.refusedOthers, others = r.refusedOthers+others, 0
			}
			if h.armed != nil && h.limit == admission.AdmitNone {
				r.refusedServed, served = r.refusedServed+served, 0
			}
			h.scheduled += uint64(served + others)
		})
		for _, each := range hosts {
			each.locked(func() {
				each.byAge, each.entries = append(each.byAge, served+others), each.entries+served+others
				if len(each.byAge) > int(x.life/tick) {
					each.byAge, each.entries = each.byAge[1:], each.entries-each.byAge[0]
				}
			})
			r.leastFree = min(r.leastFree, each.memory().Available)
		}
		if r.refused == 0 && r.refusedOthers > 0 {
			r.refused = elapsed
		}
		if r.warned == 0 && len(gossip.AllProblems(h.node)) > 0 {
			r.warned = elapsed
		}
	}
	return r
}

//test:heavy
func TestFloodsEndBeforeTheMemory(t *testing.T) {
	for name, x := range map[string]traffic{
		"SYNs":                       {50, 30_000, time.Minute},
		"SYNs at the rate of a core": {50, 400_000, time.Minute},
		"SYNs with ACKs":             {50, 10_000, 15 * time.Minute},
	} {
		for size, total := range map[string]int64{"equal directors": 384 * mib, "a large active director": 8192 * mib} {
			t.Run(name+", "+size, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					net := new(clustertest.Network)
					d1 := start(t, net, "d1", &host{total: total, programs: 100 * mib, active: true})
					d2 := start(t, net, "d2", &host{total: 384 * mib, programs: 100 * mib})
					r := play(x, 100*time.Second, d1, d2)
					warnedInTime := r.warned > 0 && r.warned < r.refused
					if r.leastFree < 16*mib || r.refusedServed > 0 || !warnedInTime {
						t.Errorf("got %+v", r)
					}
					d2.locked(func() {
						if d2.armed != nil {
							t.Error("the standby limits flows")
						}
					})
					if list := gossip.AllProblems(d2.node); len(list) != 1 || list[0].Severity != problem.Critical {
						t.Errorf("got the problems %v", list)
					}
					if x.life > time.Minute {
						return
					}
					calm := traffic{50, 50, x.life}
					play(calm, time.Minute, d1, d2)
					r = play(calm, 2*calmAfter, d1, d2)
					if r.refusedOthers > 0 || len(gossip.AllProblems(d1.node)) > 0 {
						t.Errorf("after the flood: %+v, %v", r, gossip.AllProblems(d1.node))
					}
				})
			})
		}
	}
}

func TestServedClientsCannotExhaustTheMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := start(t, new(clustertest.Network), "d1", &host{total: 384 * mib, programs: 100 * mib, active: true})
		if r := play(traffic{100_000, 0, time.Hour}, 20*time.Second, d); r.leastFree < 8*mib || r.refusedServed == 0 {
			t.Errorf("got %+v", r)
		}
	})
}

// During a long flood, other programs and the kernel's caches grow. Refusing the few served clients would not win that memory back.
func TestServedClientsOutlastTheGrowthOfOtherPrograms(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := start(t, new(clustertest.Network), "d1", &host{total: 384 * mib, programs: 100 * mib, active: true})
		flood := traffic{50, 100_000, time.Hour}
		play(flood, 20*time.Second, d)
		d.locked(func() { d.programs += 30 * mib })
		if r := play(flood, 20*time.Second, d); r.refusedServed > 0 || r.refusedOthers == 0 {
			t.Errorf("a few served clients: got %+v", r)
		}
		before := d.memory().Available
		if r := play(traffic{10_000, 0, time.Hour}, 10*time.Second, d); r.refusedServed == 0 || before-r.leastFree > 4*mib {
			t.Errorf("a flood from served clients: got %+v, and %d bytes were available", r, before)
		}
	})
}

func TestOrdinarySitesAreNotLimited(t *testing.T) {
	for name, x := range map[string]struct {
		programs int64
		traffic
	}{
		"connections that fit":    {100 * mib, traffic{0, 20_000, 30 * time.Second}},
		"a host that others fill": {380 * mib, traffic{0, 200, time.Minute}},
	} {
		synctest.Test(t, func(t *testing.T) {
			d := start(t, new(clustertest.Network), "d1", &host{total: 384 * mib, programs: x.programs, active: true})
			if r := play(x.traffic, 70*time.Second, d); r.refusedOthers > 0 {
				t.Errorf("%s: got %+v", name, r)
			}
		})
	}
}

func TestIdleDirectorListsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := start(t, new(clustertest.Network), "d1", &host{total: 4096 * mib, active: true})
		r := play(traffic{0, 50, time.Minute}, time.Minute, d)
		d.locked(func() {
			if d.listings != 1 || d.armed != nil || r.warned != 0 {
				t.Errorf("%d listings, armed: %t, %+v", d.listings, d.armed != nil, r)
			}
		})
	})
}

func TestSurveyFindsTheSourceAndEarlierClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		flow := func(client netip.Addr, expires time.Duration) ipvs.Connection {
			return ipvs.Connection{Protocol: ipvs.UDP, Client: netip.AddrPortFrom(client, 5000), Expires: expires}
		}
		h := &host{total: 384 * mib, programs: 100 * mib, active: true}
		for i := range 300 {
			h.table = append(h.table, flow(netip.AddrFrom4([4]byte{198, 18, byte(i), 1}), 297*time.Second))
		}
		h.table = append(h.table, flow(netip.MustParseAddr("203.0.113.7"), 200*time.Second))
		start(t, new(clustertest.Network), "d1", h)
		play(traffic{0, 50_000, time.Hour}, 10*time.Second, h)
		if list := gossip.AllProblems(h.node); len(list) != 1 || !strings.HasSuffix(list[0].Cause, "most are from 198.18.0.0/16") {
			t.Errorf("got %v", list)
		}
		h.locked(func() {
			if got := h.armed.Prefixes; len(got) != 1 || got[0].String() != "203.0.113.7/32" {
				t.Errorf("prefers %v", got)
			}
		})
	})
}

func TestRandomSourcesHaveNoMainOne(t *testing.T) {
	var clients []netip.Addr
	for i := range 200 {
		clients = append(clients, netip.AddrFrom4([4]byte{byte(i), 1, 2, 3}))
	}
	if p := mainSource(clients); p.IsValid() {
		t.Errorf("got %s", p)
	}
}

func TestServedForgetsTheOldest(t *testing.T) {
	var s Served
	for i := range 3 * generation {
		s.Add(netip.AddrFrom16([16]byte{0x20, 5: byte(i >> 16), 6: byte(i >> 8), 7: byte(i), 15: 1}))
	}
	list := s.all().Prefixes
	if len(list) != 2*generation || slices.Contains(list, netip.MustParsePrefix("2000::/64")) || list[0].Bits() != 64 {
		t.Errorf("has %d clients, such as %s", len(list), list[0])
	}
}
