package verdict

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/phrase"
	"github.com/drover-lb/drover/internal/problem"
	"github.com/drover-lb/drover/internal/quoting"
)

// drainedInPool is the state of a real server with weight 0 in a pool.
const drainedInPool = "off"

// OtherRoleInPool is the state that a distributor announces for a real server that works, but lacks the role that checks select.
const OtherRoleInPool = "other_role"

// maxNamed limits the real servers that a problem lists.
const maxNamed = 5

// Pools returns the pools of the live distributors: by the name of the pool, its state on each distributor.
func (s *Site) Pools() map[string]map[string]gossip.PoolState {
	out := make(map[string]map[string]gossip.PoolState)
	for i := range s.Cluster.Members {
		m := &s.Cluster.Members[i]
		if m.Distributor == nil || m.State != alive {
			continue
		}
		for _, p := range m.Distributor.PoolStates {
			if out[p.Name] == nil {
				out[p.Name] = make(map[string]gossip.PoolState)
			}
			out[p.Name][m.Name] = p
		}
	}
	return out
}

// poolsInService counts the pools that have a serving real server on every distributor.
func poolsInService(pools map[string]map[string]gossip.PoolState) (n int) {
	for _, states := range pools {
		if !slices.ContainsFunc(slices.Collect(maps.Values(states)), func(p gossip.PoolState) bool { return p.Serving == 0 }) {
			n++
		}
	}
	return n
}

func (s *Site) checkDistributors(r *report) {
	running := make(map[string]bool) // by host
	configured := false              // otherwise all have rejected their first specification
	for i := range s.Cluster.Members {
		if m := &s.Cluster.Members[i]; m.Distributor != nil && m.State == alive {
			running[hostOf(m)] = true
			configured = configured || m.Distributor.Version != "" || m.Distributor.Error == ""
			if m.Distributor.Error != "" {
				r.add(problem.Rejected, problem.Details{Node: m.Name, Text: "distributor " + m.Name + " rejects the new configuration",
					Cause: m.Distributor.Error})
			}
		}
	}
	if len(running) == 0 && s.Cluster.Distributed {
		r.add(problem.NoDistributor, problem.Details{Text: "no distributor serves the listeners of the specification",
			Fix: "start drover-distributor"})
	} else if !configured && s.Cluster.Distributed {
		r.add(problem.NoListeners, problem.Details{Text: "no distributor serves the listeners of the specification",
			Cause: "all have rejected it",
			Fix:   "correct the specification, or the files that it names on the distributors"})
	}
	for i := range s.Cluster.Members {
		if m := &s.Cluster.Members[i]; m.Distributor != nil && m.State != alive && !running[hostOf(m)] {
			s.checkLostDistributor(r, m)
		}
	}
	pools := s.Pools()
	for _, name := range slices.Sorted(maps.Keys(pools)) {
		checkPool(r, name, pools[name], s.failedServers(name))
	}
}

// hostOf returns the address of a node without its port.
func hostOf(m *api.Member) string {
	host, _, _ := net.SplitHostPort(m.Address)
	return cmp.Or(host, m.Name)
}

// checkLostDistributor evaluates a distributor that is not alive. On the host of a director, it serves the VIPs that have no services.
func (s *Site) checkLostDistributor(r *report, m *api.Member) {
	p := problem.Details{Node: m.Name, Text: "distributor " + m.Name + " is down", Cause: m.Absence(), Since: m.Since,
		Fix: "start drover-distributor on " + hostOf(m)}
	needed := false
	for i := range s.Cluster.Groups {
		g := &s.Cluster.Groups[i]
		j := slices.IndexFunc(g.VIPs, func(vip string) bool { return !s.hasService(vip) })
		if j < 0 {
			continue
		}
		if active := s.member(g.Active); active != nil && active.State == alive && hostOf(active) == hostOf(m) {
			p.VIP, p.Text = g.VIPs[j], p.Text+", on the host that has VIP "+g.VIPs[j]
			r.add(problem.HolderWithoutDistributor, p)
			return
		}
		needed = slices.ContainsFunc(s.Cluster.Members, func(d api.Member) bool { return d.Role == "director" && hostOf(&d) == hostOf(m) })
	}
	if needed || m.State == "failed" {
		r.add(problem.DistributorDown, p)
	}
}

// hasService reports whether a service has a VIP as its address.
func (s *Site) hasService(vip string) bool {
	at := func(endpoint string) bool { return strings.Contains(endpoint, " "+net.JoinHostPort(vip, "")) }
	if s.Tally != nil {
		return slices.ContainsFunc(s.Tally.endpoints, at)
	}
	return s.Services != nil && slices.ContainsFunc(s.Services.Services, func(x api.Service) bool { return at(x.Service) })
}

// failedServers returns why real servers of a pool are down or ejected on any live distributor, by name.
func (s *Site) failedServers(pool string) map[string]string {
	out := make(map[string]string)
	for i := range s.Cluster.Members {
		m := &s.Cluster.Members[i]
		if m.Distributor == nil || m.State != alive {
			continue
		}
		for key, state := range m.Distributor.Out {
			if name, ok := strings.CutPrefix(key, pool+"/"); ok && state != drainedInPool && state != OtherRoleInPool {
				out[name] = failureInPool(state) + " on distributor " + m.Name
				if why := m.Distributor.Failures[key]; why != "" {
					out[name] = why + " on distributor " + m.Name
				}
			}
		}
	}
	return out
}

func failureInPool(state string) string {
	if state == "failed" {
		return "it is ejected after failed requests"
	}
	return "its checks fail"
}

// checkPool evaluates a pool by its worst state on any distributor, because the clients of that distributor are affected.
// down has the reasons of its failed real servers, by name.
func checkPool(r *report, name string, states map[string]gossip.PoolState, down map[string]string) {
	nodes := slices.Sorted(maps.Keys(states))
	if users := slices.DeleteFunc(slices.Clone(nodes), func(n string) bool { return states[n].Unused }); len(users) > 0 {
		nodes = users
	}
	node := slices.MinFunc(nodes, func(a, b string) int { return states[a].Serving - states[b].Serving })
	worst, where := states[node], ""
	if slices.ContainsFunc(nodes, func(n string) bool { return states[n].Serving != worst.Serving }) {
		where = " on distributor " + node
	}
	p := problem.Details{Pool: name, Node: node, Fix: restoreServers(name)}
	if len(down) > 0 || worst.Down > 0 {
		p.Fix = "make the real servers pass their checks; drover explain " + quoting.Shell(name) + " shows why they fail"
	}
	names := slices.Sorted(maps.Keys(down))
	if len(down) > 0 {
		p.Cause = "checks or requests fail for " + phrase.List(names, maxNamed)
	}
	if worst.Unused {
		p.Severity, where = problem.Notice, where+"; nothing uses it"
	}
	switch {
	case worst.Serving == 0:
		p.Text, p.AllClients = fmt.Sprintf("pool %s has no available real server%s", name, where), where == ""
		r.add(problem.PoolDown, p)
	case len(down) > 0:
	case worst.Down > 0: // an announcement names a limited number of servers
		p.Text = fmt.Sprintf("pool %s has %d of %d real servers down%s", name, worst.Down, worst.Servers, where)
		r.add(problem.PoolImpaired, p)
	case lacksRedundancy(worst.Serving, worst.Servers, worst.MinServers):
		p.Text = shortage("pool "+name, worst.Serving, worst.Servers, worst.MinServers) + where
		p.Subject = drainSubject(worst.Serving < worst.Servers)
		r.add(problem.NoRedundancy, p)
	}
	for _, server := range names {
		x := failureOf(&api.Service{Name: name}, &api.Server{Name: server, Failure: down[server]})
		x.Service, x.Pool, x.Node, x.Severity = "", name, node, p.Severity
		x.Fix = FixOf(new(problem.PoolImpaired.New(x))) // the web page shows it
		r.addOnce(problem.PoolImpaired, x)
	}
}

// OfDistributor returns the verdict on one distributor.
func OfDistributor(d *api.Distributor) admin.Verdict {
	var r report
	serving, servers := 0, 0
	for i := range d.Pools {
		state := PoolState(&d.Pools[i])
		state.Unused = slices.Contains(d.UnusedPools, state.Name)
		checkPool(&r, state.Name, map[string]gossip.PoolState{"": state}, failuresOf(&d.Pools[i]))
		serving += state.Serving
		servers += len(d.Pools[i].Servers) + len(d.Pools[i].Unresolved) // including those with another role, as for services
	}
	if len(d.Listeners) == 0 && len(d.Pools) == 0 && len(d.Routes) == 0 {
		r.add(problem.Empty, problem.Details{Text: "the distributor has no listeners"})
	}
	checkDistributor(&r, d)
	return r.verdict(fmt.Sprintf("%s, %d of %s in", phrase.Plural(len(d.Pools), "pool"), serving, phrase.Plural(servers, "real server")))
}

// failuresOf is like [Site.failedServers], on the distributor itself.
func failuresOf(p *admin.BalanceStatus) map[string]string {
	out := make(map[string]string)
	maps.Copy(out, p.Unresolved)
	for i := range p.Servers {
		if s := &p.Servers[i]; s.State != "up" && s.State != drainedInPool && !s.OtherRole {
			out[s.Name] = cmp.Or(s.Reason, failureInPool(s.State))
		}
	}
	return out
}

// checkDistributor evaluates what only a distributor itself can see.
func checkDistributor(r *report, d *api.Distributor) {
	for _, p := range d.Failing {
		if slices.Contains(d.UnusedPools, p.Pool) { // its last requests have failed
			p.Severity = problem.Notice
		}
		r.addOnce(r.kindOf(&p), problem.Details(p))
	}
	for _, x := range d.DirectReturn {
		if x.RepliesLost {
			r.add(problem.RepliesLost, problem.Details{Pool: x.Pool,
				Text: "direct replies of pool " + x.Pool + " are lost, so its connections are relayed",
				Fix:  "allow the VIP as a source address on the path from the servers to the clients, without NAT, or set return: relay"})
		}
	}
	coded := make(map[string]bool)
	for _, p := range d.Problems {
		coded[Sentence(&p)] = true
		r.add(r.kindOf(&p), problem.Details(p))
	}
	for _, text := range d.Warnings {
		if !coded[text] {
			r.add(problem.Warning, problem.Details{Text: text})
		}
	}
	for _, text := range d.Notices {
		r.add(problem.Remark, problem.Details{Text: text})
	}
}

// PoolState summarises a pool. It omits the real servers that only have another role.
func PoolState(p *admin.BalanceStatus) gossip.PoolState {
	out := gossip.PoolState{Name: p.Name, Servers: len(p.Servers) + len(p.Unresolved), Down: len(p.Unresolved), MinServers: p.MinServers}
	for i := range p.Servers {
		if p.Servers[i].OtherRole {
			out.Servers--
			continue
		}
		switch p.Servers[i].State {
		case "up":
			out.Serving++
		case drainedInPool:
		default:
			out.Down++
		}
	}
	return out
}

// Annotate adds a problem to the reasons of the pool or real server that it names.
func Annotate(pools []api.Service, p *problem.Problem) {
	why := api.Reason{Source: api.SourceClients, Code: api.ReasonImpaired, Text: Sentence(p), Change: p.Fix}
	i := slices.IndexFunc(pools, func(s api.Service) bool { return s.Name == p.Pool })
	if i < 0 {
		return
	}
	reasons := &pools[i].Reasons
	if j := slices.IndexFunc(pools[i].Servers, func(d api.Server) bool { return d.Name == p.Server }); j >= 0 {
		reasons, why.Text = &pools[i].Servers[j].Reasons, p.Cause
	}
	*reasons = append(*reasons, why)
}
