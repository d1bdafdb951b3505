package connrecovery

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/clustertest"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/cluster/gossip/gossiptest"
	"github.com/drover-lb/drover/controller"
	"github.com/drover-lb/drover/controller/conntable"
	"github.com/drover-lb/drover/internal/wakeup"
	"github.com/drover-lb/drover/ipvs"
)

var (
	vip    = netip.MustParseAddrPort("192.0.2.10:80")
	client = netip.MustParseAddrPort("198.51.100.7:40000")
)

// site is a cluster on a simulated network, in a bubble of synctest.
type site struct {
	t     *testing.T
	net   clustertest.Network
	seeds []string
	vip   string // in the specification, if it has options
}

// director is a Recall with a table that records the evidence.
type director struct {
	*Recall
	t    *testing.T
	node *cluster.Node
	// takes is the duration of a reading.
	takes time.Duration

	mu       sync.Mutex // guards what follows
	entries  []conntable.Entry
	listing  func(context.Context, func([]conntable.Entry) error) error // if set, replaces entries
	summary  conntable.Summary
	adds     time.Duration // that a chunk takes
	evidence []conntable.Evidence
	added    int // by the next reconciliation
	waiting  bool
	inexact  bool // its slow listings are
	again    bool // each list asks for another
	events   []string
	hushed   map[string]time.Time // the last call of SuppressResets for each group
}

// comparison records the evidence of a director.
type comparison struct {
	*director
	ctx context.Context
}

func (d *director) CompareConnections(ctx context.Context, _ bool) conntable.Comparer {
	return comparison{d, ctx}
}

func (d comparison) Add(ev *conntable.Evidence) (conntable.Result, error) {
	d.mu.Lock()
	defer wakeup.Sleep(d.ctx, d.adds)
	defer d.mu.Unlock()
	d.evidence = append(d.evidence, *ev)
	return conntable.Result{Waiting: d.waiting, Again: d.again}, nil
}

func (d comparison) Settle(bool) (r conntable.Result, _ error) {
	defer wakeup.Sleep(d.ctx, d.takes)
	d.mu.Lock()
	defer d.mu.Unlock()
	r.Added, d.added = d.added, 0
	return r, nil
}

func (d *director) EachConnection(ctx context.Context, _ bool, visit func([]conntable.Entry) error) (bool, error) {
	d.mu.Lock()
	listing, inexact := d.listing, d.inexact
	d.mu.Unlock()
	if listing != nil {
		return inexact, listing(ctx, visit)
	}
	return false, visit(d.entries)
}

func (d *director) SummarizeConnections() conntable.Summary {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.summary
}

func (d *director) set(f func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	f()
}

func (d *director) SuppressResets(group string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.hushed == nil {
		d.hushed = make(map[string]time.Time)
	}
	d.hushed[group] = time.Now()
}

// suppresses reports whether the director has suppressed the resets of a group within a time.
func (d *director) suppresses(group string, within time.Duration) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return time.Since(d.hushed[group]) <= within
}

// take returns the evidence since the last call.
func (d *director) take() []conntable.Evidence {
	d.mu.Lock()
	defer d.mu.Unlock()
	out := d.evidence
	d.evidence = nil
	return out
}

func (d *director) announce(a gossip.Director) {
	a.Releases = d.Releases()
	if err := gossip.DirectorRecord.Publish(d.node, a); err != nil {
		d.t.Fatal(err)
	}
}

func (s *site) director(name string) *director {
	const text = "{vips: [%s], services: [{address: 192.0.2.10, port: 80, real_servers: [10.0.0.11]}]}"
	f, err := spec.ParseSpec("test", fmt.Appendf(nil, text, cmp.Or(s.vip, "192.0.2.10")))
	if err != nil {
		s.t.Fatal(err)
	}
	d := &director{t: s.t, summary: conntable.Summary{Services: true, Longest: 15 * time.Minute}}
	s.t.Cleanup(func() { d.streams.Close() })
	d.entries = []conntable.Entry{{Protocol: ipvs.TCP, Client: client, Virtual: vip, Destination: netip.MustParseAddrPort("10.0.0.11:80"),
		State: "ESTABLISHED", Last: time.Now()}}
	directors := func() map[string]gossip.Director {
		out := make(map[string]gossip.Director)
		for _, r := range gossip.DirectorRecord.Raw(d.node) {
			var a gossip.Director
			if r.State == cluster.Alive && json.Unmarshal(r.Value, &a) == nil {
				out[r.Node] = a
			}
		}
		return out
	}
	event := func(_ slog.Level, format string, args ...any) {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.events = append(d.events, fmt.Sprintf(format, args...))
	}
	gossiptest.JoinWith(s.t, &s.net, name, cluster.Director, func(n *cluster.Node) {
		d.node = n
		d.Recall = New(Options{Node: n, Name: name, Groups: []string{"default"}, Sync: true, Directors: directors,
			Spec: func() *spec.Spec { return &f.Spec }, Event: event, Log: slog.New(slog.DiscardHandler)})
		n.HandleRequest(gossip.KindConnections, d.Handler(d))
	}, s.seeds...)
	s.seeds = []string{d.node.Address().String()}
	d.announce(gossip.Director{})
	go d.Run(s.t.Context(), d)
	return d
}

// agent starts the agent of a real server, which calls respond for each request.
func (s *site) agent(name, address string, respond func(context.Context) (gossip.Recalled, error)) {
	n, _ := gossiptest.JoinWith(s.t, &s.net, name, cluster.RealServer, func(n *cluster.Node) {
		n.HandleRequest(gossip.KindRecall, func(ctx context.Context, _ string, _ []byte) ([]byte, error) {
			a, err := respond(ctx)
			if err != nil {
				return nil, err
			}
			const lastChunk = 2
			return append([]byte{lastChunk}, a.Chunk()...), nil
		})
	}, s.seeds...)
	a := gossip.Agent{Address: netip.MustParseAddr(address), VIPs: []gossip.AgentVIP{{Address: vip.Addr()}}}
	if err := gossip.AgentRecord.Publish(n, a); err != nil {
		s.t.Fatal(err)
	}
}

// after returns a function that responds with one connection after a delay.
func after(delay time.Duration) func(context.Context) (gossip.Recalled, error) {
	return func(ctx context.Context) (gossip.Recalled, error) {
		if !wakeup.Sleep(ctx, delay) {
			return gossip.Recalled{}, ctx.Err()
		}
		return gossip.Recalled{Connections: []gossip.Connection{{Client: client, Virtual: vip, HeardMS: 1500}}}, nil
	}
}

func simulate(t *testing.T, f func(*site)) {
	// Go 1.26 runs all timers of a bubble in one context of the race detector, which crashes if two threads fire overdue timers at once.
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	synctest.Test(t, func(t *testing.T) { f(&site{t: t}) })
}

const settles = 10 * time.Second // the gossip

// servers returns the real servers that any of the evidence is from, sorted.
func servers(list []conntable.Evidence) string {
	var out []string
	for _, ev := range list {
		for _, l := range ev.Servers {
			out = append(out, l.Addresses[0].String())
		}
	}
	slices.Sort(out)
	return strings.Join(slices.Compact(out), " ")
}

func directorLists(list []conntable.Evidence) (out []conntable.DirectorList) {
	for _, ev := range list {
		out = append(out, ev.Directors...)
	}
	return out
}

// Nodes that are slow, fail at first or never respond delay no other, and resets are suppressed while one may still respond.
func TestSlowAgentsAfterMove(t *testing.T) {
	simulate(t, func(s *site) {
		d, failures := s.director("d1"), 2
		s.agent("good", "10.0.0.11", after(0))
		s.agent("busy", "10.0.0.12", after(4*time.Second))
		s.agent("hung", "10.0.0.13", after(time.Hour))
		s.agent("starting", "10.0.0.14", func(context.Context) (gossip.Recalled, error) {
			failures--
			if failures >= 0 {
				return gossip.Recalled{}, errors.New("not yet")
			}
			return gossip.Recalled{}, nil
		})
		time.Sleep(settles)
		d.SetRole("default", true, 1)
		time.Sleep(199 * time.Millisecond)
		if got := servers(d.take()); got != "10.0.0.11" {
			s.t.Errorf("before the first retransmission of a client: %q", got)
		}
		time.Sleep(4 * time.Second)
		got, hushed := servers(d.take()), d.suppresses("default", time.Second)
		if got != "10.0.0.11 10.0.0.12 10.0.0.14" || !hushed || !d.Recovering() {
			s.t.Errorf("after 4 s: %q, resets suppressed %t, recovering %t", got, hushed, d.Recovering())
		}
		time.Sleep(moveLimit)
		synctest.Wait()
		if d.Recovering() || len(d.events) != 1 || !strings.Contains(d.events[0], "hung") {
			s.t.Errorf("at the limit: recovering %t, events %q", d.Recovering(), d.events)
		}
	})
}

// The rounds continue until one that is late enough for delayed sync messages has changed nothing.
func TestRoundsAfterMove(t *testing.T) {
	for name, tc := range map[string]struct {
		lateChange bool
		rounds     int
	}{
		"nothing changes":         {false, 5},
		"the last round corrects": {true, 6},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(s *site) {
				d, rounds := s.director("d1"), 0
				s.agent("web1", "10.0.0.11", func(context.Context) (gossip.Recalled, error) {
					d.mu.Lock()
					defer d.mu.Unlock()
					rounds++
					if rounds == 5 && tc.lateChange {
						d.added = 1
					}
					return gossip.Recalled{}, nil
				})
				time.Sleep(settles)
				d.SetRole("default", true, 1)
				time.Sleep(lastRound + firstAuditDelay - time.Second)
				asked := func() int {
					d.mu.Lock()
					defer d.mu.Unlock()
					return rounds
				}
				if n := asked(); n != tc.rounds {
					s.t.Errorf("%d rounds, want %d", n, tc.rounds)
				}
				time.Sleep(20 * time.Minute)
				synctest.Wait()
				if audits := asked() - tc.rounds; audits != 6 {
					s.t.Errorf("%d audits, want 6", audits)
				}
			})
		})
	}
}

// A list only shows that a connection has ended if the agent can see all connections to its port.
func TestWhatAgentsSee(t *testing.T) {
	other := []gossip.Connection{{Client: client, Virtual: vip}}
	for name, tc := range map[string]struct {
		response gossip.Recalled
		sees     bool
	}{
		"listens":                 {gossip.Recalled{Ports: []uint16{80}}, true},
		"listens on another port": {gossip.Recalled{Ports: []uint16{22}}, false},
		"too many connections":    {gossip.Recalled{Ports: []uint16{80}, More: 1}, false},
		"old agent with a socket": {gossip.Recalled{Connections: other}, true},
		"old agent without":       {gossip.Recalled{}, false},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(s *site) {
				d := s.director("d1")
				s.agent("web1", "10.0.0.11", func(context.Context) (gossip.Recalled, error) { return tc.response, nil })
				time.Sleep(settles)
				server := netip.MustParseAddr("10.0.0.11")
				if found := d.Ask([]netip.Addr{server, server.Next()}); len(found) != 1 || !found[server] {
					s.t.Errorf("agents: %v", found)
				}
				time.Sleep(time.Minute)
				list := d.take()
				if len(list) != 1 || list[0].Servers[0].Sees(vip) != tc.sees || list[0].Servers[0].Sees(netip.AddrPortFrom(server, 80)) {
					s.t.Errorf("%+v", list)
				}
			})
		})
	}
}

// Connections that a server's list has added are confirmed by a second list, and by no third one.
func TestSecondListAfterAdditions(t *testing.T) {
	simulate(t, func(s *site) {
		d := s.director("d1")
		s.agent("web1", "10.0.0.11", func(context.Context) (gossip.Recalled, error) {
			d.mu.Lock()
			defer d.mu.Unlock()
			d.added = 1
			return gossip.Recalled{}, nil
		})
		time.Sleep(settles)
		d.Ask([]netip.Addr{netip.MustParseAddr("10.0.0.11")})
		time.Sleep(time.Minute)
		if n := len(d.take()); n != 2 {
			s.t.Errorf("%d lists", n)
		}
	})
}

// A real server can return to the table before gossip reports that its agent is back.
func TestAgentIsAskedOnceItIsBack(t *testing.T) {
	simulate(t, func(s *site) {
		d := s.director("d1")
		s.agent("web1", "10.0.0.11", after(0))
		time.Sleep(settles)
		s.net.Split("web1")
		time.Sleep(settles)
		if found := d.Ask([]netip.Addr{netip.MustParseAddr("10.0.0.11")}); len(found) > 0 {
			s.t.Fatalf("live agents: %v", found)
		}
		s.net.Cut(nil)
		time.Sleep(time.Minute)
		if got := servers(d.take()); got != "10.0.0.11" {
			s.t.Errorf("got the connections of %q", got)
		}
	})
}

// The next holder fetches the table, and a director that is being stopped waits for that. Afterwards its table may be incomplete.
func TestStopWaitsForSuccessor(t *testing.T) {
	simulate(t, func(s *site) {
		d1, d2 := s.director("d1"), s.director("d2")
		d1.SetRole("default", true, 1)
		time.Sleep(time.Minute)
		if !d1.Fetched() {
			s.t.Error("d1 would send its connections too")
		}
		released := time.Now()
		d1.SetRole("default", false, 1)
		time.AfterFunc(time.Second, func() { d2.SetRole("default", true, 2) })
		d1.Stop(d1)
		stopped := time.Now()
		time.Sleep(time.Minute)
		lists := directorLists(d2.take())
		if len(lists) == 0 || len(lists[0].Entries) != 1 || lists[0].Held[vip.Addr()].Sub(released).Abs() > pollInterval {
			s.t.Fatalf("lists: %+v", lists)
		}
		if last := lists[len(lists)-1].Asked; last.After(stopped) || stopped.Sub(released) >= successorTimeout {
			s.t.Errorf("stopped after %s, last list after %s", stopped.Sub(released), last.Sub(released))
		}
	})
}

// After a split brain, the director that stays active fetches the connections of the other, whose table says nothing about its own.
func TestSplitBrain(t *testing.T) {
	simulate(t, func(s *site) {
		d1, d2 := s.director("d1"), s.director("d2")
		activated := time.Now()
		d1.SetRole("default", true, 1)
		time.Sleep(time.Minute)
		d2.SetRole("default", true, 2)
		time.Sleep(time.Minute)
		d1.take()
		d2.SetRole("default", false, 2)
		d2.announce(gossip.Director{})
		time.Sleep(settles)
		if lists := directorLists(d1.take()); len(lists) == 0 || !lists[0].Held[vip.Addr()].Equal(activated) {
			s.t.Errorf("lists: %+v", lists)
		}
	})
}

// Anycast traffic moves without a change of role.
func TestAnycastRoutesChange(t *testing.T) {
	simulate(t, func(s *site) {
		d1, d2 := s.director("d1"), s.director("d2")
		routing := gossip.Routing{VIPs: []netip.Addr{vip.Addr()}}
		d1.announce(gossip.Director{Routing: &routing})
		d2.announce(gossip.Director{Routing: &routing})
		time.Sleep(time.Minute)
		d1.take()
		routing.Behind = "d2 is being stopped"
		d2.announce(gossip.Director{Routing: &routing})
		time.Sleep(settles)
		if list := d1.take(); len(directorLists(list)) == 0 || !d1.suppresses(controller.AnycastGroup, settles) {
			s.t.Errorf("evidence %+v, resets suppressed at %v", list, d1.hushed)
		}
	})
}

// A complete standby fetches the table of the active director only while their counts differ, and the active one never that of the standby.
func TestCountsDiffer(t *testing.T) {
	simulate(t, func(s *site) {
		d1, d2 := s.director("d1"), s.director("d2")
		d1.SetRole("default", true, 1)
		d1.announce(gossip.Director{Active: []string{"default"}, Conns: &gossip.Conns{Active: 41}})
		d2.announce(gossip.Director{Conns: &gossip.Conns{Active: 41}})
		time.Sleep(settles)
		if n := len(directorLists(d2.take())); n == 0 {
			s.t.Error("a new standby has not fetched the table")
		}
		time.Sleep(time.Minute)
		d1.take()
		if n := len(d2.take()); n != 0 {
			s.t.Errorf("%d lists with equal counts", n)
		}
		d2.announce(gossip.Director{Conns: &gossip.Conns{Active: 40}})
		time.Sleep(settles)
		if active, standby := len(d1.take()), len(directorLists(d2.take())); active != 0 || standby != 1 {
			s.t.Errorf("the active director has fetched %d lists, the standby %d", active, standby)
		}
	})
}

// A director without sync does not fetch tables, so the last holder must send its newest connections.
func TestDirectorWithoutSync(t *testing.T) {
	simulate(t, func(s *site) {
		d1, d2 := s.director("d1"), s.director("d2")
		if err := gossip.DirectorRecord.Publish(d2.node, gossip.Director{}); err != nil {
			s.t.Fatal(err)
		}
		time.Sleep(settles)
		d1.SetRole("default", true, 1)
		time.Sleep(time.Second)
		if d1.Fetched() || d1.Recovering() || len(directorLists(d1.take())) > 0 {
			s.t.Errorf("fetched %t, recovering %t", d1.Fetched(), d1.Recovering())
		}
	})
}

// Every node is asked soon, however many there are, even if many hang and a reconciliation takes long.
func TestManyAgentsAfterMove(t *testing.T) {
	const burst, agents = 2, 6
	for name, tc := range map[string]struct {
		hung      int
		reconcile time.Duration
	}{
		"a large table":   {reconcile: roundInterval},
		"a rack is stuck": {hung: burst},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(s *site) {
				d := s.director("d1")
				s.director("d2")
				d.takes, d.turns = tc.reconcile, make(chan struct{}, burst)
				for i := range agents {
					respond := after(0)
					if i < tc.hung {
						respond = after(time.Hour)
					}
					s.agent(fmt.Sprintf("web%03d", i), fmt.Sprintf("10.0.1.%d", i), respond)
				}
				time.Sleep(settles)
				d.SetRole("default", true, 1)
				time.Sleep(3 * time.Second)
				list := d.take()
				if n := len(strings.Fields(servers(list))); n != agents-tc.hung || len(directorLists(list)) == 0 {
					s.t.Errorf("lists of %d agents, want %d; %d of the other director", n, agents-tc.hung, len(directorLists(list)))
				}
			})
		})
	}
}

// The counts of a large site always differ. Its table is not requested again and again if it cannot be sent.
func TestCountsOfLargeTable(t *testing.T) {
	simulate(t, func(s *site) {
		d1, d2 := s.director("d1"), s.director("d2")
		var requests atomic.Int32
		d1.SetRole("default", true, 1)
		d1.announce(gossip.Director{Active: []string{"default"}})
		time.Sleep(time.Minute) // d2 becomes complete
		d1.set(func() {
			d1.listing = func(context.Context, func([]conntable.Entry) error) error {
				requests.Add(1)
				time.Sleep(time.Second)
				return errors.New("timed out")
			}
		})
		d1.announce(gossip.Director{Active: []string{"default"}, Conns: &gossip.Conns{Active: 41}})
		d2.announce(gossip.Director{Conns: &gossip.Conns{Active: 40}})
		time.Sleep(time.Minute)
		if n := requests.Load(); n != 1 {
			s.t.Errorf("%d requests, want 1", n)
		}
	})
}

// After a reboot, a server can enter the table long after its agent has reported. Its clients must not be reset meanwhile.
func TestResetsWaitForServers(t *testing.T) {
	simulate(t, func(s *site) {
		d := s.director("d1")
		d.waiting = true
		s.agent("web1", "10.0.0.11", after(0))
		time.Sleep(settles)
		d.SetRole("default", true, 1)
		time.Sleep(10 * time.Second)
		d.take()
		time.Sleep(2 * time.Second)
		if list := d.take(); len(list) == 0 || !d.suppresses("default", time.Second) {
			s.t.Errorf("after 10 s: evidence %+v, resets suppressed at %v", list, d.hushed)
		}
	})
}

func TestResetsWaitForSlowReconciliation(t *testing.T) {
	for _, group := range []string{"default", controller.AnycastGroup} {
		t.Run(group, func(t *testing.T) {
			simulate(t, func(s *site) {
				d := s.director("d1")
				d.set(func() { d.adds = 5 * time.Second })
				s.agent("web1", "10.0.0.11", after(0))
				time.Sleep(moveLimit)
				if group == controller.AnycastGroup {
					d.announce(gossip.Director{Routing: &gossip.Routing{VIPs: []netip.Addr{vip.Addr()}}})
				} else {
					d.SetRole(group, true, 1)
				}
				time.Sleep(d.adds)
				if !d.suppresses(group, time.Second) {
					s.t.Errorf("resets were last suppressed at %v", d.hushed)
				}
				time.Sleep(time.Minute)
				if d.suppresses(group, time.Minute-time.Second) {
					s.t.Errorf("resets were suppressed after the reconciliation, at %v", d.hushed)
				}
			})
		})
	}
}

// The winner of a split brain must not reset the connections of the loser until it learns of them by gossip.
func TestInterruption(t *testing.T) {
	simulate(t, func(s *site) {
		active, standby := s.director("d1"), s.director("d2")
		active.SetRole("default", true, 1)
		time.Sleep(time.Minute)
		active.take()
		active.Interrupted()
		standby.Interrupted()
		synctest.Wait()
		if !active.suppresses("default", 0) || standby.Recovering() {
			s.t.Errorf("the active director suppressed resets at %v; the standby recovers: %t", active.hushed, standby.Recovering())
		}
		time.Sleep(settles)
		if list := active.take(); len(directorLists(list)) == 0 {
			s.t.Errorf("evidence: %+v", list)
		}
	})
}

// A VIP that changes its group can bring traffic to a director whose roles stay the same.
//
//test:heavy
func TestVIPJoinsHeldGroup(t *testing.T) {
	in := func(group string) *spec.File {
		return &spec.File{Spec: spec.Spec{VIPs: []spec.VIP{{Prefix: netip.PrefixFrom(vip.Addr(), 32), Group: group}}}}
	}
	absent, withheld := new(spec.File), &spec.File{Withheld: []netip.Addr{vip.Addr()}}
	anycast := in("default")
	anycast.Spec.VIPs[0].Announce = spec.ByBGP
	for name, tc := range map[string]struct {
		files []*spec.File
		asked string
	}{
		"at once":                  {[]*spec.File{in("mail"), in("default")}, "10.0.0.11"},
		"after a wait":             {[]*spec.File{in("mail"), withheld, withheld, in("default")}, "10.0.0.11"},
		"back from a rival":        {[]*spec.File{in("default"), withheld, in("default")}, "10.0.0.11"},
		"withheld since the start": {[]*spec.File{withheld, in("default")}, "10.0.0.11"},
		"after a lost disk":        {[]*spec.File{{Unknown: true}, withheld, in("default")}, "10.0.0.11"},
		"was anycast":              {[]*spec.File{anycast, in("default")}, "10.0.0.11"},
		"stays":                    {[]*spec.File{in("default"), in("default")}, ""},
		"leaves":                   {[]*spec.File{in("default"), withheld, in("mail")}, ""},
		"is new":                   {[]*spec.File{absent, withheld, withheld, in("default")}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(s *site) {
				d := s.director("d1")
				s.agent("web1", "10.0.0.11", after(0))
				d.SetRole("default", true, 1)
				time.Sleep(2 * maxAuditDelay) // the sum of all delays is less
				d.take()
				for _, f := range tc.files {
					d.SetFile(f)
				}
				time.Sleep(time.Second)
				if got := servers(d.take()); got != tc.asked {
					s.t.Errorf("asked %q, want %q", got, tc.asked)
				}
			})
		})
	}
}

// After a failure of all directors, one can be active before any agent has reconnected.
func TestResetsWaitForFirstAgent(t *testing.T) {
	for _, row := range []struct {
		name      string
		uptime    time.Duration // at the takeover
		agent     bool          // joins 8 s after the takeover
		suppress  time.Duration // resets are still suppressed so long after the takeover
		resetFrom time.Duration // and no longer from then on
	}{
		{name: "late agent", uptime: time.Second, agent: true, suppress: 8 * time.Second, resetFrom: 12 * time.Second},
		{name: "cluster without agents", uptime: time.Second, suppress: 8 * time.Second, resetFrom: moveLimit + 2*time.Second},
		{name: "director that has run for long", uptime: time.Minute, suppress: time.Second, resetFrom: 3 * time.Second},
	} {
		t.Run(row.name, func(t *testing.T) {
			simulate(t, func(s *site) {
				d := s.director("d1")
				time.Sleep(row.uptime)
				d.SetRole("default", true, 1)
				time.Sleep(row.suppress)
				if !d.suppresses("default", vacancyInterval) {
					s.t.Errorf("resets are not suppressed after %s", row.suppress)
				}
				if row.agent {
					s.agent("web1", "10.0.0.11", after(0))
				}
				time.Sleep(row.resetFrom - row.suppress)
				if d.suppresses("default", vacancyInterval) {
					s.t.Errorf("resets are still suppressed after %s", row.resetFrom)
				}
				if got := servers(d.take()); row.agent && got != "10.0.0.11" {
					s.t.Errorf("the table was reconciled with %q", got)
				}
			})
		})
	}
}

// After a failure of all directors, only its agent knows the connections of a server. Gossip reports the return of each agent separately.
func TestResetsWaitForAgentThatSeemsToHaveFailed(t *testing.T) {
	for uptime, want := range map[time.Duration]bool{time.Second: true, time.Minute: false} {
		simulate(t, func(s *site) {
			d := s.director("d1")
			s.agent("web1", "10.0.0.11", after(0))
			s.agent("web2", "10.0.0.12", after(0))
			time.Sleep(uptime)
			s.net.Split("web2")
			d.SetRole("default", true, 1)
			time.Sleep(moveLimit - 2*time.Second)
			if known, live := len(d.knownAgents()), len(d.agentNodes()); known != 2 || live != 1 {
				s.t.Fatalf("%d of %d agents are alive", live, known)
			}
			if got := d.suppresses("default", vacancyInterval); got != want {
				s.t.Errorf("takeover %s after the start: resets are suppressed: %t", uptime, got)
			}
			time.Sleep(4 * time.Second)
			if d.suppresses("default", vacancyInterval) {
				s.t.Errorf("takeover %s after the start: resets are suppressed for longer than %s", uptime, moveLimit)
			}
		})
	}
}

func TestResetsDoNotWaitForAgentThatHasLongBeenAbsent(t *testing.T) {
	simulate(t, func(s *site) {
		s.director("d1")
		s.agent("web1", "10.0.0.11", after(0))
		s.agent("web2", "10.0.0.12", after(0))
		time.Sleep(settles)
		s.net.Split("web2")
		time.Sleep(time.Minute)
		d := s.director("d2")
		time.Sleep(time.Second)
		d.SetRole("default", true, 1)
		time.Sleep(settles)
		if known := len(d.knownAgents()); known != 2 || d.suppresses("default", vacancyInterval) {
			s.t.Errorf("%d agents are known, or resets are still suppressed", known)
		}
	})
}
