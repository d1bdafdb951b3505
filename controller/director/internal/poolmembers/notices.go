package poolmembers

import (
	"fmt"
	"maps"
	"slices"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/problem"
	"github.com/drover-lb/drover/internal/quoting"
)

// report publishes the notices about members while this director is active.
func (r *Reaper) report(all []member) {
	var notices []problem.Problem
	if len(all) > 0 && r.o.Active() {
		notices = blockingDrains(r.o.Written(), all)
		for _, name := range slices.Sorted(maps.Keys(r.failing)) {
			notices = append(notices, problem.MemberLost.New(problem.Details{Server: name,
				Text: "the agent and the checks of " + name + " fail", Fix: "if it is gone for good, run drover server delete " + name}))
		}
	}
	_ = gossip.Report(r.o.Node, "members", notices...) // the next round tries again
}

// blockingDrains returns a notice for each drained server of s that has the address of a live member with another name. Earlier releases
// stored the drain of a member in that way.
func blockingDrains(s *spec.Spec, all []member) (out []problem.Problem) {
	for i := range s.Services {
		svc := &s.Services[i]
		for j := 0; svc.Pool != "" && j < len(svc.RealServers); j++ {
			d := &svc.RealServers[j]
			if !d.Drain.On || !cluster.ValidName(d.Name) || d.Name == d.Addr.String() {
				continue
			}
			k := slices.IndexFunc(all, func(m member) bool {
				sameAddress := m.name != d.Name && slices.Contains(m.agent.Addresses(), d.Addr)
				return m.state == cluster.Alive && sameAddress && m.agent.InAnyPool(svc.PoolNames())
			})
			if k >= 0 {
				out = append(out, problem.BlockingDrain.New(problem.Details{Service: svc.Name, Server: d.Name,
					Text:  fmt.Sprintf("the drain of %s keeps %s out of service %s", d.Name, all[k].name, svc.Name),
					Cause: fmt.Sprintf("it is stored for the address %s, which %s has now", d.Addr, all[k].name),
					Fix:   "drover server delete " + quoting.Shell(d.Name)}))
			}
		}
	}
	return out
}
