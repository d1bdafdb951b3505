package director

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/api/spec/edit"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/controller/health"
)

// simPool adds the members of a pool to a world with two directors. Each is a node of the gossip with the record of an agent.
type simPool struct {
	*world
	live    map[string]*machine // by the name of the node
	drained map[string]bool
	serving sync.Map // the addresses that pass their checks
}

// machine is a host with an agent.
type machine struct {
	host, name string
	node       *cluster.Node
	agent      gossip.Agent
}

const poolSite = "vips: [192.0.2.100]\nservices:\n  - {name: web, address: 192.0.2.100, port: 80, pool: web, checks: tcp}\n"

func newSimPool(w *world, keys string) *simPool {
	p := &simPool{world: w, live: make(map[string]*machine), drained: make(map[string]bool)}
	w.prober = func(string) healthcheck.Prober { return p }
	w.found([]string{"d1", "d2", "w1"}, "lease: 3s, "+keys, spec.DefaultGroup)
	p.replaceSpec(poolSite)
	return p
}

// Probe implements [healthcheck.Prober].
func (p *simPool) Probe(_ context.Context, t healthcheck.Target, _ uint32) (int, error) {
	if _, ok := p.serving.Load(cmp.Or(t.Place.Via.Addr, t.Place.To.Addr())); !ok {
		return healthcheck.AsConfigured, &healthcheck.TimeoutError{}
	}
	return healthcheck.AsConfigured, nil
}

// startMachine starts an agent on a host such as m1, which determines its address.
func (p *simPool) startMachine(host, name string) *machine {
	p.logf("start %s as %s", host, name)
	h, o := p.host(host), *p.load("w1").Cluster
	o.Name, o.Address = name, simAddress(host)
	options := gossip.Options(&o, cluster.RealServer, slog.New(slog.DiscardHandler), nil)
	options.Transport = p.net.HostAt(fmt.Sprint(host, "/", h.lives), o.Address)
	p.reconnect()
	node, err := cluster.New(options)
	p.must(err)
	m := &machine{host: host, name: name, node: node,
		agent: gossip.Agent{Pool: "web", Address: o.Address.Addr(), Weight: 1, VIPs: []gossip.AgentVIP{{Address: simVIP, Ready: true}}}}
	p.must(gossip.AgentRecord.Publish(node, m.agent))
	p.serving.Store(m.agent.Address, true)
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	p.all.Go(func() {
		defer close(ended)
		_ = node.Run(ctx)
	})
	p.mu.Lock()
	defer p.mu.Unlock()
	h.stop = func() { cancel(); <-ended }
	return m
}

func (p *simPool) join(host, name string) *machine {
	p.live[name] = p.startMachine(host, name)
	return p.live[name]
}

// leave stops an agent gracefully.
func (p *simPool) leave(m *machine) {
	m.agent.Draining = true
	p.must(gossip.AgentRecord.Publish(m.node, m.agent))
	time.Sleep(100 * time.Millisecond)
	p.shutDown(m.host)
	p.vanish(m)
}

// vanish switches a machine off.
func (p *simPool) vanish(m *machine) {
	p.kill(m.host)
	p.serving.Delete(m.agent.Address)
	if p.live[m.name] == m {
		delete(p.live, m.name)
	}
}

func (p *simPool) leader() string {
	p.until(time.Minute, "a director is active", func() bool { return p.holder() != "" && p.director(p.holder()) != nil })
	return p.holder()
}

func (p *simPool) replaceSpec(text string) {
	p.until(time.Minute, "the change is made", func() bool { return p.edit(p.leader(), func(string) string { return text }) == nil })
}

func (p *simPool) setDrained(name string, on bool) {
	p.logf("drain %s: %t", name, on)
	change := edit.ForgetMember(name)
	delete(p.drained, name)
	if on {
		p.drained[name] = true
		change = func(s *spec.Spec) error {
			s.Services[0].SetMemberDrain(name, spec.Drain{On: true, Since: time.Now().UTC().Truncate(time.Second)})
			return nil
		}
	}
	r, err := edit.Apply([]byte(p.content(p.leader())), change)
	p.must(err)
	p.replaceSpec(string(r.Text))
}

// forget does what drover server delete does, as soon as the director permits it.
func (p *simPool) forget(name string) {
	p.t.Helper()
	p.until(time.Minute, name+" can be deleted", func() bool {
		_, _, err := p.director(p.leader()).Reaper.Forget(edit.ServerRef{Name: name}, false)
		return err == nil
	})
	p.logf("deleted %s", name)
	if p.drained[name] {
		p.setDrained(name, false)
	}
}

// withClients returns the sorted addresses that have a weight in the kernel of the active director.
func (p *simPool) withClients() (out []netip.Addr) {
	table, err := p.host(p.leader()).kernel.Services(p.t.Context())
	p.must(err)
	for i := range table {
		for _, d := range table[i].Destinations {
			if d.Weight > 0 {
				out = append(out, d.Addr)
			}
		}
	}
	return slices.SortedFunc(slices.Values(out), netip.Addr.Compare)
}

// exact reports whether exactly the live and undrained members get clients.
func (p *simPool) exact() bool {
	var want []netip.Addr
	for m := range maps.Values(p.live) {
		if !p.drained[m.name] {
			want = append(want, m.agent.Address)
		}
	}
	return slices.Equal(p.withClients(), slices.SortedFunc(slices.Values(want), netip.Addr.Compare))
}

// settle waits until the directors have found all live members, and the table is exact. It must stay so.
func (p *simPool) settle() {
	p.t.Helper()
	p.until(6*time.Minute, "exactly the live and undrained members get clients", func() bool { // the longest hold-down
		for name, m := range p.live {
			for _, d := range []*Director{p.director("d1"), p.director("d2")} {
				if d == nil {
					continue
				}
				if x, _ := d.Node.Member(name); x.State != cluster.Alive || x.Address != simAddress(m.host) {
					return false
				}
			}
		}
		return p.exact()
	})
	p.staysExact(300 * time.Millisecond)
}

func (p *simPool) staysExact(d time.Duration) {
	p.t.Helper()
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(sampleInterval) {
		if !p.exact() {
			d := p.director(p.leader())
			p.logf("nodes: %v\npool: %v\nchecks: %v", d.Node.Members(), d.Members.all(), health.Reports(d.spec(), d.sharing.health.View()))
			p.t.Fatalf("%v get clients; live are %v, and drained %v", p.withClients(), slices.Sorted(maps.Keys(p.live)), p.drained)
		}
	}
}

// knows reports whether a director has a node among its members, or in its pool.
func (p *simPool) knows(director, name string) bool {
	d := p.director(director)
	_, known := d.Node.Member(name)
	return known || slices.ContainsFunc(d.Members.all(), func(m spec.Member) bool { return m.Name == name }) ||
		slices.ContainsFunc(d.Node.Records(), func(r cluster.Record) bool { return r.Node == name })
}
