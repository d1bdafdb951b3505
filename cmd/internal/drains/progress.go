package drains

import (
	"fmt"
	"slices"
	"strings"

	"github.com/drover-lb/drover/cmd/internal/api"
	"github.com/drover-lb/drover/controller/spec"
	"github.com/drover-lb/drover/controller/spec/edit"
)

// Report is the progress of a drain, and where it applies.
type Report struct {
	api.DrainProgress
	Services    []*api.Service
	Distributed []string // the drained names of the server in pools of distributors
}

// severity orders the states of a drain: the highest one is the state of the whole.
var severity = map[string]int{api.In: 0, api.Drained: 1, api.Draining: 2, api.Expired: 3}

func (r *Report) add(state, text string) {
	if severity[state] > severity[r.State] {
		r.State = state
	}
	r.Text = strings.TrimPrefix(r.Text+"; "+text, "; ")
}

// Progress returns the progress of the drain that q has started. s is the specification in force.
func (q Request) Progress(s *spec.Spec, list *api.Services, cluster *api.Cluster) Report {
	out := Report{DrainProgress: api.DrainProgress{State: api.In}}
	aliases := FindAliases(s, cluster.Members, q.Server)
	only, _ := q.Service.Find(s)
	for i := range list.Services {
		svc := &list.Services[i]
		if q.One && (only == nil || only.Endpoint() != svc.Service) {
			continue
		}
		for j := range svc.Servers {
			x := &svc.Servers[j]
			at := edit.ParseServer(x.Server)
			if x.Name != q.Server.Name && !isAt(q.Server, at.Addr, at.Port) && !aliases.Has(svc.Service, x.Name) {
				continue
			}
			drain := x.Drain
			if drain == nil && isDrained(s, svc.Service, x.Name) {
				drain = &api.Drain{State: api.Draining, Text: "the director has not counted its connections yet"}
			}
			if drain != nil {
				out.add(drain.State, fmt.Sprintf("%s/%s %s", svc.Name, x.Name, drain.Predicate()))
				out.Services = append(out.Services, svc)
			}
		}
	}
	if !q.One {
		out.addDistributors(s, cluster, append(DistributorNames(&s.Distribution, cluster.Members, q.Server), aliases.Pools...))
	}
	return out
}

func (r *Report) addDistributors(s *spec.Spec, cluster *api.Cluster, names []string) {
	r.Distributed = slices.DeleteFunc(names, func(name string) bool { return !slices.Contains(s.Distribution.Drained, name) })
	if len(r.Distributed) == 0 {
		return
	}
	switch text, open := Progress(cluster, r.Distributed); {
	case open:
		r.add(api.Draining, text)
	case text != "":
		r.add(api.Drained, text)
	}
}

// isDrained reports whether s drains a real server of the service with an endpoint.
func isDrained(s *spec.Spec, endpoint, name string) bool {
	svc, err := edit.Ref{Name: endpoint}.Find(s)
	return err == nil && slices.ContainsFunc(svc.RealServers, func(r spec.RealServer) bool { return r.Name == name && r.Drain.On })
}

// PoolsWith returns the pools of distributors that have a real server with a name.
func PoolsWith(d *spec.Distribution, members []api.Member, name string) (out []string) {
	for _, pool := range d.PoolConfigs() {
		has := slices.ContainsFunc(members, func(m api.Member) bool { return m.Name == name && m.Agent != nil && m.Agent.InPool(pool.Name) })
		for i := range pool.Servers {
			has = has || pool.Servers[i].Name == name
		}
		for i := range pool.Names {
			has = has || pool.Names[i].Name == name || strings.HasPrefix(name, pool.Names[i].Name+"/")
		}
		if has {
			out = append(out, pool.Name)
		}
	}
	return out
}
