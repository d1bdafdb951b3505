package verdict

import (
	"slices"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/internal/problem"
)

// addShortage adds a service that lacks redundancy. Backup servers and pools without a share do not count, and the pool with the largest
// share must meet min_servers by itself.
func (r *report) addShortage(svc *api.Service) {
	subject, least := "service "+svc.Name, svc.MinServers
	regular := selectServers(svc, func(d *api.Server) bool { return !d.Backup && !d.Has(api.ReasonReserve) })
	if main := mainPool(regular); main != nil && main.Count(api.Serving) < least {
		subject, regular = "pool "+main.Pool+" of "+subject, main
	}
	serving := regular.Count(api.Serving)
	emptyPool := serving == 0 && least > 0 && len(svc.Shares) > 0
	if lacksRedundancy(serving, len(regular.Servers)-regular.Count(api.Idle), least) || (emptyPool && Serves(svc)) {
		r.add(problem.NoRedundancy, problem.Details{Service: svc.Name, Subject: drainSubject(regular.Count(api.Withdrawn) > 0),
			Text: shortage(subject, serving, len(regular.Servers), least), Fix: undrainOf(regular)})
	}
}

// mainPool returns a service with only the members of the pool with the largest share and, among equals, the most serving ones; nil
// without shares.
func mainPool(svc *api.Service) (main *api.Service) {
	largest := 0
	for _, x := range svc.Shares {
		if x.Configured < largest {
			continue
		}
		pool := *selectServers(svc, func(d *api.Server) bool { return d.Pool == x.Pool })
		pool.Pool = x.Pool
		if main == nil || x.Configured > largest || pool.Count(api.Serving) > main.Count(api.Serving) {
			main, largest = &pool, x.Configured
		}
	}
	return main
}

// selectServers returns svc with only some of its real servers. It is only copied if there are others.
func selectServers(svc *api.Service, selected func(*api.Server) bool) *api.Service {
	for i := range svc.Servers {
		if !selected(&svc.Servers[i]) {
			out := *svc
			out.Servers = slices.DeleteFunc(slices.Clone(svc.Servers), func(d api.Server) bool { return !selected(&d) })
			return &out
		}
	}
	return svc
}
