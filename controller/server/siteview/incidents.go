package siteview

import (
	"cmp"
	"slices"
	"sync"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/controller/observe/clientwatch"
	"github.com/drover-lb/drover/controller/pager/incident"
	"github.com/drover-lb/drover/controller/pager/plannedwork"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
	"github.com/drover-lb/drover/internal/problem"
)

// evaluateIncidents passes the problems of a survey to the pager, with those that only incidents have. It reports whether the next survey
// may cause a message.
func (s *Reader) evaluateIncidents(work *plannedwork.Work, services incident.Services, problems []problem.Problem,
	starting bool) (pending bool) {
	full, node := s.o.Planned.fullSpec(), s.director.Node
	forgetAfter := cmp.Or(s.director.Specification.Own().Cluster, s.director.Settings).ForgetAfter
	return s.o.Pager.Evaluate(&incident.Site{Time: work.Now, Starting: starting, Cluster: work.Cluster, Spec: full,
		Problems: slices.Concat(problems, s.overdueReboots(full), work.Stops.Restarts(work.Now)), Services: services, Servers: work.Servers,
		Work: work, Clients: sync.OnceValue(func() clientwatch.Recovery { return clientwatch.ReadRecovery(node) }),
		ForgetAfter: cmp.Or(forgetAfter, clusterconf.MaxForgetAfter)})
}

// overdueReboots returns the problems of the members that have not returned from a reboot, in each of their services and pools.
func (s *Reader) overdueReboots(full *spec.Spec) (out []problem.Problem) {
	node := s.director.Node
	for r, a := range gossip.Agents(node) {
		if node.Absence(r.Node) < gossip.MaxReboot || !gossip.IsRebooting(node, r.Node) {
			continue
		}
		p := problem.Details{Server: r.Node, Subject: problem.ByReboot, Text: "real server " + r.Node + " has not returned from its reboot",
			Fix: "start its host and drover-realserver; if it is gone for good, run drover server delete " + r.Node}
		for i := range full.Services {
			if svc := &full.Services[i]; inPoolOf(a, svc) {
				p.Service = svc.Name
				out = append(out, problem.ServerDown.New(p))
			}
		}
		pools := full.Distribution.PoolConfigs()
		for i := range pools {
			if a.InPool(pools[i].Name) {
				p.Service, p.Pool = "", pools[i].Name
				out = append(out, problem.PoolImpaired.New(p))
			}
		}
	}
	return out
}

// Incidents returns the open incidents.
func (s *Reader) Incidents() []api.Incident {
	if s.o.Pager == nil {
		return nil
	}
	return s.o.Pager.Open()
}

// DeleteServer is [incident.Pager.DeleteServer] for a node that is not running. It returns the pools from which it is deleted.
func (s *Reader) DeleteServer(name string, dryRun bool) (pools []string, found bool) {
	if m, known := s.director.Node.Member(name); s.o.Pager == nil || (known && m.State == cluster.Alive) {
		return nil, false
	}
	pools, found = s.o.Pager.DeleteServer(name, dryRun)
	full := s.o.Planned.fullSpec()
	for i := range full.Services {
		if j := slices.Index(pools, full.Services[i].Name); j >= 0 {
			pools[j] = full.Services[i].Pool
		}
	}
	return pools, found
}
