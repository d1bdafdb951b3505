package drains

import (
	"cmp"
	"fmt"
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
	for i := range all.Pools {
		p := &all.Pools[i]
		pool := api.Service{Name: p.Name, Service: "pool " + p.Name, Scheduler: string(p.Balance), Pool: p.Name, State: api.Out,
			Servers: []api.Server{}}
		add := func(s *distconf.Server, address string, listed bool) {
			x := api.Server{Name: s.Name, Server: address, Weight: uint32(s.Weight), Listed: listed, Forward: "proxy"}
			x.State, x.Reasons = distributedState(drained, members, p.Name, s.Name, s.Weight == 0)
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

// distributedState returns whether a real server of a pool gets requests, and the reasons if it does not.
func distributedState(drained []string, members []api.Member, pool, server string, weightless bool) (string, []api.Reason) {
	m := slices.IndexFunc(members, func(m api.Member) bool { return m.Name == server && m.Agent != nil })
	switch {
	case slices.Contains(drained, server):
		why := []api.Reason{{Source: "specification", Code: api.ReasonDrained, Text: "it is drained",
			Change: "drover server undrain " + quoting.Shell(server)}}
		if n, sessions := remainingWork(members, []string{server}); n > 0 || !sessions.IsZero() {
			return admin.Draining, why
		}
		return admin.Drained, why
	case m >= 0 && members[m].Agent.Draining && !weightless && servesAt(members, pool, server):
		return admin.In, []api.Reason{{Source: "agent", Text: LastResortText}}
	case m >= 0 && members[m].Agent.Draining:
		return admin.Drained, []api.Reason{{Source: "agent", Text: "its agent is being stopped"}}
	case weightless:
		return admin.Drained, []api.Reason{{Source: "specification", Text: "its weight is 0"}}
	}
	against, atAll := outAt(members, pool+"/"+server)
	if atAll {
		return api.Out, against
	}
	return admin.In, against
}

// LastResortText is the reason why a member serves although its agent has requested a drain.
const LastResortText = "its agent is being stopped, but it serves because no other server is available"

// servesAt reports whether a live distributor sends requests to a real server of a pool.
func servesAt(members []api.Member, pool, server string) bool {
	return slices.ContainsFunc(members, func(m api.Member) bool {
		return m.Distributor != nil && m.State == "alive" && stateAt(m.Distributor, pool+"/"+server) == "up" &&
			slices.ContainsFunc(m.Distributor.PoolStates, func(p gossip.PoolState) bool { return p.Name == pool })
	})
}

// outAt returns the distributors at which a real server of a pool gets no new requests, with the reasons, and whether that applies to all
// distributors.
func outAt(members []api.Member, server string) (why []api.Reason, atAll bool) {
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
		for _, m := range members {
			if m.Distributor != nil && m.State == "alive" && stateAt(m.Distributor, server) == x.state {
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

// stateAt returns the state of POOL/SERVER at a distributor. A host name has the state of its first address that is not up, if any.
func stateAt(d *gossip.Distributing, server string) string {
	first := ""
	for name := range d.Out {
		if rest, ok := strings.CutPrefix(name, server); ok && (rest == "" || rest[0] == '/') && (first == "" || name < first) {
			first = name
		}
	}
	return cmp.Or(d.Out[first], "up")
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
