package verdict

import (
	"slices"

	"github.com/drover-lb/drover/api"
)

// maxAffectedRows is the number of services and real servers above which the list of affected services is shortened.
const maxAffectedRows = 500

// Affected collects the services that have a problem, one at a time. The zero value has none.
type Affected struct {
	unserved, degraded []api.Service
	rows               int
}

// Add evaluates the next service. It does not keep svc or its list of real servers.
func (a *Affected) Add(svc *api.Service) {
	list := &a.unserved
	if Serves(svc) {
		if !slices.ContainsFunc(svc.Servers, func(d api.Server) bool { return !works(d) }) {
			return
		}
		list = &a.degraded
	}
	a.rows += 1 + len(svc.Servers)
	kept := *svc
	kept.Servers = nil
	if a.rows <= maxAffectedRows || len(*list) < api.MaxListed {
		kept.Servers = slices.Clone(svc.Servers)
	}
	*list = append(*list, kept)
}

// Result returns the summary. Add must not be called afterwards.
func (a *Affected) Result() *api.Affected {
	list := append(append([]api.Service{}, a.unserved...), a.degraded...)
	out := &api.Affected{Count: len(list), Services: list, Shortened: a.rows > maxAffectedRows}
	if out.Shortened {
		out.Services = list[:min(len(list), api.MaxListed)]
		for i := range out.Services {
			list[i].Servers = slices.DeleteFunc(list[i].Servers, works)
		}
	}
	return out
}

// works reports whether a real server serves, or has asked for no connections through its check.
func works(d api.Server) bool {
	c := api.ConditionOf(&d)
	return c == api.Serving || c == api.Idle
}
