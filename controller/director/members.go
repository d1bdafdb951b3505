package director

import (
	"fmt"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/controller/director/internal/poolmembers"
	"github.com/drover-lb/drover/internal/conf/notifyconf"
	"github.com/drover-lb/drover/internal/notify"
)

// Members tracks the real servers that have joined pools automatically. Their agents announce them.
type Members struct {
	node     *cluster.Node
	events   events
	memory   *poolmembers.Memory // nil on a standalone director
	repaired repairs             // used only by the goroutine that calls update

	mu       sync.Mutex // guards what follows
	ready    []spec.Member
	closed   map[string][]string // [gossip.Agent].Closed, by node
	draining []string            // members that have requested a drain
	drained  []string            // draining members whose weight is 0 in the kernel
	// expanded has the last results of With since the members have changed, the newest first.
	expanded [2]expansion // loops alternate between the written specification and the served one
}

// openMembers returns the members that the node knows, and those that a director of a cluster remembers in its data directory.
func openMembers(o *ClusterOptions, node *cluster.Node) *Members {
	m := &Members{node: node, events: o.Event}
	if o.File.Cluster != nil && o.DataDir != "" {
		m.memory = poolmembers.Open(filepath.Join(o.DataDir, "members.json"), node, o.Log)
	}
	m.update()
	return m
}

// With returns s including the members of its pools. Neither s nor the result may be modified, because the next call may return the same.
func (m *Members) With(s *spec.Spec) spec.Spec {
	m.mu.Lock()
	defer m.mu.Unlock()
	for i := range m.expanded {
		if m.expanded[i].from == s {
			return m.expanded[i].result
		}
	}
	m.expanded = [2]expansion{{s, s.ExpandClosed(m.ready, m.closed)}, m.expanded[0]}
	return m.expanded[0].result
}

// expansion is a result of [Members.With].
type expansion struct {
	from   *spec.Spec
	result spec.Spec
}

// all returns the members of all pools. The result must not be modified.
func (m *Members) all() []spec.Member {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.ready
}

// withDraining returns f including the members of its pools, and the names of the members that have requested a drain.
func (m *Members) withDraining(f *spec.File) (full *spec.File, draining []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	out := *f
	out.Spec = f.Spec.ExpandClosed(m.ready, m.closed)
	return &out, slices.Clone(m.draining)
}

// Lacking returns the pools without members that services use, with explanations; nil if there are none. Members may join later, or the
// name may be misspelled.
func (m *Members) Lacking(s *spec.Spec) (out map[string]string) {
	m.mu.Lock()
	pools := make(map[string]bool)
	for i := range m.ready {
		pools[m.ready[i].Pool] = true
	}
	m.mu.Unlock()
	for p := range s.Pools() {
		if pools[p] {
			continue
		}
		if out == nil {
			out = make(map[string]string)
		}
		there := "no pool has members yet"
		if names := slices.Sorted(maps.Keys(pools)); len(names) == 1 {
			there = "the only pool is " + names[0]
		} else if len(names) > 1 {
			there = "the pools are " + strings.Join(names, ", ")
		}
		out[p] = fmt.Sprintf("no node is a member of pool %q; %s", p, there)
	}
	return out
}

// update processes the announcements of agents, and returns whether they change any pool.
func (m *Members) update() (changed bool) {
	ready, draining := m.readyServers()
	closed := make(map[string][]string)
	for r, a := range gossip.Agents(m.node) {
		if len(a.Closed) > 0 {
			closed[r.Node] = a.Closed
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	same := slices.EqualFunc(ready, m.ready, func(a, b spec.Member) bool {
		return a.Name == b.Name && a.Pool == b.Pool && a.Address == b.Address && a.Weight == b.Weight && a.Drain == b.Drain &&
			a.Remembered == b.Remembered && slices.Equal(a.VIPs, b.VIPs)
	}) && slices.Equal(draining, m.draining) && maps.EqualFunc(closed, m.closed, slices.Equal)
	m.ready, m.draining, m.closed = ready, draining, closed
	if !same {
		m.expanded = [2]expansion{}
	}
	return !same
}

// setDrained records the draining members whose weight is 0 in the kernel.
func (m *Members) setDrained(names []string) {
	m.mu.Lock()
	m.drained = names
	m.mu.Unlock()
}

// released returns the members that get no new connections. They may stop once their existing connections have ended.
func (m *Members) released() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.drained)
}

// readyServers returns the members of pools with the VIPs for which they have been proven ready. A failed node keeps its last state,
// because nothing newer is known. Nodes that have left are omitted, and so are failed nodes whose address another node has taken over.
func (m *Members) readyServers() (out []spec.Member, draining []string) {
	if m.repaired == nil {
		m.repaired = make(repairs)
	}
	records := gossip.AgentRecord.Raw(m.node) // first, so that a member is never neither remembered nor current
	seen, current := make(map[string]bool), make(map[string]gossip.Agent)
	for r, a := range gossip.Agents(m.node) {
		seen[r.Node] = true
		if r.State == cluster.Left || !a.IsMember() {
			continue
		}
		for _, x := range m.repaired.unreported(r.Node, a.Repairs) {
			m.events(notify.Event{Level: slog.LevelWarn, Kind: notifyconf.Health, Server: r.Node, Text: fmt.Sprintf("%s: %s", r.Node, x.What)})
		}
		if a.Draining {
			draining = append(draining, r.Node)
		}
		current[r.Node], out = *a, appendMemberships(out, spec.Member{Name: r.Node}, a)
	}
	m.repaired.keep(func(node string) bool { return seen[node] })
	if m.memory != nil {
		m.memory.Update(current, records)
	}
	remembered := m.Remembered()
	for _, name := range slices.Sorted(maps.Keys(remembered)) {
		out = appendMemberships(out, spec.Member{Name: name, Remembered: true}, new(remembered[name]))
	}
	return out, draining
}

// Remembered returns the last announcements of the members that this director only knows from before its restart, by name.
func (m *Members) Remembered() map[string]gossip.Agent { return m.memory.Remembered() }

// appendMemberships completes m from the announcement of its agent, and appends a copy for each pool and address family.
func appendMemberships(list []spec.Member, m spec.Member, a *gossip.Agent) []spec.Member {
	m.Weight = a.Weight
	if a.Draining {
		m.Drain = drainOf(a)
	}
	for _, v := range a.VIPs {
		if v.Ready {
			m.VIPs = append(m.VIPs, v.Address)
		}
	}
	for _, pool := range a.AllPools() {
		m.Pool, m.Address = pool, a.Address
		list = append(list, m)
		if a.SecondAddress.IsValid() && a.SecondAddress.Is4() != a.Address.Is4() {
			m.Address = a.SecondAddress
			list = append(list, m)
		}
	}
	return list
}

// drainOf returns the drain that an agent has requested. Without a duration, the drain waits until the agent's connections have ended.
func drainOf(a *gossip.Agent) spec.Drain {
	d := spec.Drain{On: a.Draining, Since: a.DrainingSince.UTC().Truncate(time.Second)}
	if a.Drain > 0 && a.Drain <= spec.MaxDrain.Seconds() {
		d.Deadline = time.Duration(a.Drain * float64(time.Second))
	}
	return d
}
