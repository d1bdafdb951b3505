package server

import (
	"slices"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/drains"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/conf/distconf"
	"github.com/drover-lb/drover/internal/health/panicmode"
	"github.com/drover-lb/drover/internal/problem"
)

// reserves has the members that serve because their pools have too few servers, by pool and name; see [distconf.Reserve].
type reserves map[[2]string]bool

func hasReserves(p distconf.Pool) bool {
	return slices.ContainsFunc(p.Servers, func(s distconf.Server) bool { return s.Reserve.Weight > 0 })
}

// neededReserves applies the floor to the pools of f. A server that pools lacks is new, and counts as up.
func neededReserves(f *distconf.File, pools []admin.BalanceStatus) reserves {
	unfit := make(map[[2]string]bool)
	ejected := make(map[[2]string]bool)
	for _, p := range pools {
		for i := range p.Servers {
			x := &p.Servers[i]
			key := [2]string{p.Name, x.Name}
			unfit[key], ejected[key] = x.Reason != "" || x.State == "down", x.State == "failed"
		}
	}
	out := make(reserves)
	for i := range f.Pools {
		out.add(&f.Pools[i], unfit, ejected)
	}
	return out
}

// add adds the needed reserves of one pool.
func (r reserves) add(p *distconf.Pool, unfit, ejected map[[2]string]bool) {
	counts := panicmode.Pool{MinServers: p.MinServers}
	for i := range p.Servers {
		s := &p.Servers[i]
		switch key := [2]string{p.Name, s.Name}; {
		case s.Reserve.Stopping, s.Fallback, s.Weight+s.Reserve.Weight == 0 && !s.ReportedDown:
		case s.Backup:
			counts.Fallback = counts.Fallback || !unfit[key] && !ejected[key]
		case s.Reserve.Weight > 0 && !unfit[key]:
			counts.Held++
		case unfit[key], ejected[key], s.ReportedDown:
			counts.Failed++
		default:
			counts.Serving++
		}
	}
	decision := panicmode.Decide(counts)
	for i := range p.Servers {
		s, needed := &p.Servers[i], decision.Held
		if s.Reserve.Stopping {
			needed = decision.Stopping
		}
		if key := [2]string{p.Name, s.Name}; needed && s.Reserve.Weight > 0 && !unfit[key] {
			r[key] = true
		}
	}
}

// apply gives the reserves their weights in f, which must be a result of [distconf.File.WithMembers].
func (r reserves) apply(f *distconf.File) {
	for i := range f.Pools {
		for j := range f.Pools[i].Servers {
			if s := &f.Pools[i].Servers[j]; r[[2]string{f.Pools[i].Name, s.Name}] {
				s.Weight, s.ReportedDown = s.Reserve.Weight, false
			}
		}
	}
}

// inEffect reports whether exactly these reserves have a weight in f.
func (r reserves) inEffect(f *distconf.File) bool {
	return !slices.ContainsFunc(f.Pools, func(p distconf.Pool) bool {
		return slices.ContainsFunc(p.Servers, func(s distconf.Server) bool {
			return s.Reserve.Weight > 0 && (s.Weight > 0) != r[[2]string{p.Name, s.Name}]
		})
	})
}

// neededReserves returns the reserves that f needs with the present health of its servers.
func (s *site) neededReserves(f *distconf.File) reserves {
	switch {
	case !slices.ContainsFunc(f.Pools, hasReserves):
		return nil
	case s.reporter == nil || s.reporter.view.Load() == nil: // at the start
		return neededReserves(f, nil)
	}
	return neededReserves(f, s.reporter.pools())
}

// updateReserves applies the floor again after the health of servers may have changed.
func (s *site) updateReserves() {
	if f := s.reporter.view.Load().file; s.neededReserves(f).inEffect(f) {
		return
	}
	if err := s.apply(); err != nil {
		problem.DaemonFault.Log(s.Log, staleServers, err)
	}
}

// explainReserve replaces the reason for the weight of a server of p that is a reserve.
func explainReserve(p *distconf.Pool, d *api.Server) {
	i := slices.IndexFunc(p.Servers, func(s distconf.Server) bool { return s.Reserve.Weight > 0 && s.Name == d.Name })
	if i < 0 {
		return
	}
	why := api.Reason{Source: "check", Text: "the active director holds it down after repeated failures"}
	switch stopping := p.Servers[i].Reserve.Stopping; {
	case stopping && d.Weight > 0:
		why = api.Reason{Source: "agent", Text: drains.LastResortText}
	case stopping:
		why = api.Reason{Source: "agent", Text: "its agent is being stopped"}
	case d.Weight > 0:
		why.Text += ", but it serves because the pool is below its floor"
	}
	d.Reasons = append(slices.DeleteFunc(d.Reasons, func(r api.Reason) bool { return r.Source == "specification" }), why)
}
