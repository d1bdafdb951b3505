package verdict

import (
	"fmt"
	"maps"
	"slices"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/phrase"
	"github.com/drover-lb/drover/internal/problem"
)

// OfRealServer returns the verdict on one real server, according to its agent and to the directors. seen has their services and pools
// with only the real servers of this host; nil if it is unknown, for which unseen may have a reason.
func OfRealServer(s *api.RealServer, seen *api.Services, unseen error) admin.Verdict {
	var r report
	ready := 0
	for _, v := range s.VIPs {
		if v.Ready {
			ready++
			continue
		}
		r.add(problem.VIPNotReady, problem.Details{VIP: v.Address.String(), Text: fmt.Sprintf("VIP %s is not ready", v.Address),
			Cause: v.Problem("this host")})
	}
	for _, service := range slices.Sorted(maps.Keys(s.Down)) {
		r.add(problem.ServiceDown, problem.Details{Service: service, Text: service + " is down", Cause: s.Down[service],
			Fix: "start or repair the program that serves it on this host"})
	}
	own := Site{Cluster: &api.Cluster{Reported: slices.Clone(s.Reported)}}
	for i := range s.Reported {
		if s.Reported[i].Is(problem.PoolUnused) { // only here, because a site may have spare pools
			own.Cluster.Reported[i].Severity = problem.Degraded
		}
	}
	own.checkReported(&r)
	if s.SettingsError != "" && len(s.Reported) == 0 { // otherwise it is among them
		r.add(problem.Host, problem.Details{Text: "kernel settings cannot be applied", Cause: s.SettingsError})
	}
	if s.Draining {
		r.add(problem.Draining, problem.Details{Text: "the server is draining"})
	}
	if seen != nil {
		for _, svc := range seen.All() {
			r.addSeen(s, &svc)
		}
	} else if unseen != nil {
		r.add(problem.Remark, problem.Details{Text: "it is unknown whether the directors use this server", Cause: unseen.Error()})
	}
	return r.verdict(fmt.Sprintf("%d of %s ready", ready, phrase.Plural(len(s.VIPs), "VIP")))
}

// addSeen adds the real servers of a host that the directors do not use in a service or pool, unless its agent reports that itself.
func (r *report) addSeen(s *api.RealServer, svc *api.Service) {
	for i := range svc.Servers {
		d := &svc.Servers[i]
		p := failureOf(svc, d)
		switch condition := api.ConditionOf(d); {
		case s.Down[svc.Service] != "":
		case condition.Faulty(), d.Failing():
			r.add(problem.ServiceDown, p)
		case condition == api.Withdrawn && !s.Draining && !d.Has(api.ReasonReserve):
			p.Text = fmt.Sprintf("real server %s of %s gets no new clients", d.Name, svc.Name)
			r.add(problem.Draining, p)
		}
	}
}
