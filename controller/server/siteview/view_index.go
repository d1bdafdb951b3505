package siteview

import (
	"net/netip"
	"slices"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/directorstatus"
	"github.com/drover-lb/drover/cluster/gossip"
)

// viewIndex indexes the lists of a [view] that grow with the site, and that it consults for each real server.
type viewIndex struct {
	agents   map[netip.Addr]*agentView
	unready  map[agentVIP]*gossip.AgentVIP
	errors   map[[2]string][]api.Reason             // by service and server
	problems map[[2]string][]directorstatus.Problem // by their names
}

type agentVIP struct {
	agent *agentView
	vip   netip.Addr
}

// index returns the index, which its first call builds.
func (v *view) index() *viewIndex {
	if v.indexed != nil {
		return v.indexed
	}
	x := &viewIndex{agents: make(map[netip.Addr]*agentView), unready: make(map[agentVIP]*gossip.AgentVIP),
		errors: make(map[[2]string][]api.Reason), problems: make(map[[2]string][]directorstatus.Problem)}
	for i := range slices.Backward(v.agents) { // the first one with an address applies
		a := &v.agents[i]
		x.agents[a.agent.Address], x.agents[a.agent.SecondAddress] = a, a
		for j := range a.agent.VIPs {
			if vip := &a.agent.VIPs[j]; !vip.Ready {
				x.unready[agentVIP{a, vip.Address}] = vip
			}
		}
	}
	for _, e := range v.errors {
		k := [2]string{e.Service, e.Server}
		x.errors[k] = append(x.errors[k], kernelError(&e))
	}
	for _, p := range v.problems {
		k := [2]string{p.Service, p.Server}
		x.problems[k] = append(x.problems[k], p)
	}
	v.indexed = x
	return x
}
