package drains

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/conf/distconf"
	"github.com/drover-lb/drover/internal/quoting"
)

// Pools returns the pools of a cluster's distributors in the form of services, without counters. drained has the names of the drained
// servers.
func Pools(configs []distconf.Pool, drained []string, members []api.Member) (out []api.Service) {
	all := (&distconf.File{Pools: configs, Drained: drained}).WithMembers(Announced(members))
	reports := newPoolReports(members)
	for i := range all.Pools {
		p := &all.Pools[i]
		pool := api.Service{Name: p.Name, Service: "pool " + p.Name, Scheduler: string(p.Balance), Pool: p.Name, State: api.Out,
			Servers: []api.Server{}}
		add := func(s *distconf.Server, address string, listed bool) {
			x := api.Server{Name: s.Name, Server: address, Weight: uint32(s.Weight), Listed: listed, Forward: "proxy"}
			x.State, x.Reasons = reports.stateOf(drained, p.Name, s.Name, s.Weight == 0)
			if x.State == admin.In {
				pool.State = admin.In
			}
			pool.Servers = append(pool.Servers, x)
		}
		for j := range p.Servers {
			add(&p.Servers[j], p.Servers[j].Endpoint().String(), j < len(configs[i].Servers))
		}
		for j := range p.Names {
			add(&p.Names[j].Server, fmt.Sprintf("%s:%d", p.Names[j].Host, p.Names[j].Address.Port()), true)
		}
		pool.SetConditions()
		out = append(out, pool)
	}
	return out
}

// poolReports indexes what the nodes of a cluster announce about the real servers of pools, of which there may be thousands.
type poolReports struct {
	stopping     map[string]bool     // names of the agents that drain their servers
	distributors []api.Member        // the live ones
	states       []map[string]string // by index of distributors: see [statesAt]
}

func newPoolReports(members []api.Member) *poolReports {
	r := &poolReports{stopping: make(map[string]bool)}
	for i := range members {
		m := &members[i]
		if m.Agent != nil && m.Agent.Draining {
			r.stopping[m.Name] = true
		}
		if m.Distributor != nil && m.State == "alive" {
			r.distributors, r.states = append(r.distributors, *m), append(r.states, statesAt(m.Distributor))
		}
	}
	return r
}

// stateOf returns whether a real server of a pool gets requests, and the reasons if it does not.
func (r *poolReports) stateOf(drained []string, pool, server string, weightless bool) (string, []api.Reason) {
	switch {
	case slices.Contains(drained, server):
		why := []api.Reason{{Source: "specification", Code: api.ReasonDrained, Text: "it is drained",
			Change: "drover server undrain " + quoting.Shell(server)}}
		if n, sessions := remainingWork(r.distributors, []string{server}); n > 0 || !sessions.IsZero() {
			return admin.Draining, why
		}
		return admin.Drained, why
	case r.stopping[server] && !weightless && r.serves(pool, server):
		return admin.In, []api.Reason{{Source: "agent", Text: LastResortText}}
	case r.stopping[server]:
		return admin.Drained, []api.Reason{{Source: "agent", Text: "its agent is being stopped"}}
	case weightless:
		return admin.Drained, []api.Reason{{Source: "specification", Text: "its weight is 0"}}
	}
	against, atAll := r.outAt(pool + "/" + server)
	if atAll {
		return api.Out, against
	}
	return admin.In, against
}

// LastResortText is the reason why a member serves although its agent has requested a drain.
const LastResortText = "its agent is being stopped, but it serves because no other server is available"

// serves reports whether a live distributor sends requests to a real server of a pool.
func (r *poolReports) serves(pool, server string) bool {
	isPool := func(p gossip.PoolState) bool { return p.Name == pool }
	for i, states := range r.states {
		if states[pool+"/"+server] == "" && slices.ContainsFunc(r.distributors[i].Distributor.PoolStates, isPool) {
			return true
		}
	}
	return false
}

// outAt returns the distributors at which a real server of a pool gets no new requests, with the reasons, and whether that applies to all
// distributors.
func (r *poolReports) outAt(server string) (why []api.Reason, atAll bool) {
	n, all := 0, 0
	for _, x := range []struct{ state, why string }{
		{"up", ""},
		{"down", "its checks fail"},
		{"other_role", "its checks report another role"},
		{"failed", "it has failed requests"},
		{"off", "its agent or the active director reports it as down"},
	} {
		var at []string
		failure := "" // the error of a check, on the first distributor that announces one
		for i, states := range r.states {
			if m := &r.distributors[i]; cmp.Or(states[server], "up") == x.state {
				at, failure = append(at, m.Name), cmp.Or(failure, m.Distributor.Failures[server])
			}
		}
		all += len(at)
		if len(at) > 0 && x.why != "" {
			n += len(at)
			text := x.why + " at " + strings.Join(at, ", ")
			if failure != "" {
				text += ": " + failure
			}
			why = append(why, api.Reason{Source: "distributor", Text: text})
		}
	}
	return why, n > 0 && n == all
}

// statesAt returns the states other than up at a distributor, by POOL/SERVER. A host name has the state of its first address that is not
// up, if any.
func statesAt(d *gossip.Distributing) map[string]string {
	out := make(map[string]string, len(d.Out))
	for _, name := range slices.Sorted(maps.Keys(d.Out)) {
		for end := len(name); end > 0; end = strings.LastIndexByte(name[:end], '/') {
			out[name[:end]] = cmp.Or(out[name[:end]], d.Out[name])
		}
	}
	return out
}

// Announced returns the real servers that announce themselves as members of a pool.
func Announced(members []api.Member) (out []distconf.Member) {
	for _, m := range members {
		if a := m.Agent; a != nil && m.State != "left" {
			for _, pool := range a.AllPools() {
				out = append(out, distconf.Member{Name: m.Name, Pool: pool, Address: a.Address, Weight: int(a.Weight)})
			}
		}
	}
	return out
}
