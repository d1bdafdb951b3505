package drains

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/drains/drain"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/api/spec/edit"
	"github.com/drover-lb/drover/internal/admin"
)

// Report is the progress of a drain, and where it applies. Start with [NewReport].
type Report struct {
	admin.DrainProgress
	Services    []*api.Service // those in which the server is drained
	Distributed []string       // the drained names of the server in pools of distributors

	undrained []undrained
}

// undrained is the state of a real server in a service or pool that does not drain it.
type undrained struct {
	service *api.Service
	text    string
	in      bool
}

// NewReport returns the report of a server that is listed nowhere.
func NewReport() Report { return Report{DrainProgress: admin.DrainProgress{State: admin.In}} }

// severity orders the states of a drain: the highest one is the state of the whole.
var severity = map[string]int{admin.In: 0, admin.Drained: 1, admin.Draining: 2, admin.Expired: 3}

func (r *Report) add(state, text string) {
	if severity[state] > severity[r.State] {
		r.State = state
	}
	if strings.Contains(r.Text, drain.UDPHint) {
		text = strings.ReplaceAll(text, drain.UDPHint, "")
	}
	r.Text = strings.TrimPrefix(r.Text+"; "+text, "; ")
}

// AddServer adds a real server of a service or pool.
func (r *Report) AddServer(svc *api.Service, x *api.Server) {
	name := svc.Name + "/" + x.Name
	switch reserve := api.ReasonWith(x.Reasons, api.ReasonReserve); {
	case reserve != nil && x.Health != "down" && x.Health != "unknown": // it is as available as it is meant to be
		r.undrained = append(r.undrained, undrained{svc, name + " " + reserve.Text, true})
	case reserve != nil:
		r.undrained = append(r.undrained, undrained{svc, name + " is not in service: " + cmp.Or(x.Failure, "it has no check result yet"), false})
	case x.Drain != nil:
		r.add(x.Drain.State, name+" "+x.Drain.Predicate())
		r.Services = append(r.Services, svc)
	case svc.State == api.Standby:
		r.undrained = append(r.undrained, undrained{svc, name + " is not in service: no director is active", false})
	case x.State == admin.In && x.Health != "down":
		r.undrained = append(r.undrained, undrained{svc, name + " is in service", true})
	default:
		r.undrained = append(r.undrained, undrained{svc, name + " is not in service: " + whyOut(x), false})
	}
}

func whyOut(x *api.Server) string {
	if len(x.Reasons) > 0 {
		return x.Reasons[0].Text
	}
	return cmp.Or(x.Failure, "it is "+x.State)
}

// Result returns the progress. Without a drain, it describes the return to service in the services and pools that are visible.
func (r *Report) Result(visible func(*api.Service) bool) *admin.DrainProgress {
	if r.State != admin.In {
		return &r.DrainProgress
	}
	var texts []string
	in := true
	for _, x := range r.undrained {
		if visible(x.service) {
			texts, in = append(texts, x.text), in && x.in
		}
	}
	return &admin.DrainProgress{State: admin.In, Text: strings.Join(texts, "; "), InService: in && len(texts) > 0}
}

// Progress returns the progress of the drain that q has started or ended. s is the specification in force.
func (q Request) Progress(s *spec.Spec, list *api.Services, cluster *api.Cluster) Report {
	out := NewReport()
	aliases := q.aliases(s, cluster.Members)
	only, _ := q.Service.Find(s)
	for i := range list.Services {
		svc := &list.Services[i]
		if q.One && (only == nil || only.Endpoint() != svc.Service) {
			continue
		}
		if svc.Pool != "" {
			out.addForgotten(s, svc, q.Server.Name)
		}
		for j := range svc.Servers {
			x := &svc.Servers[j]
			if at := edit.ParseServer(x.Server); q.selects(aliases, svc.Service, x.Name, at.Addr, at.Port) {
				out.AddServer(svc, q.asRequested(s, cluster.Members, svc.Service, x))
			}
		}
	}
	out.addDistributors(s, cluster, q.distributed(s, cluster.Members, aliases))
	return out
}

// asRequested returns the state of a real server of the service with an endpoint, with the drain that s requests. The director follows
// any server with weight 0 like a drain. If no undrain would change that weight, the server counts as a reserve instead.
func (q Request) asRequested(s *spec.Spec, members []api.Member, endpoint string, x *api.Server) *api.Server {
	svc, err := edit.Ref{Name: endpoint}.Find(s)
	if err != nil {
		return x
	}
	node := cmp.Or(x.Node, x.Name) // a member is named by its address if a listed server has its name
	requested, keepsZero := svc.MemberDrain(node), hasZeroWeight(svc, members, node)
	if i := (edit.ServerRef{Name: x.Name}).Index(svc); i >= 0 {
		requested, keepsZero = svc.RealServers[i].Drain, q.Self && svc.RealServers[i].Weight == 0
	}
	if requested.On || !keepsZero {
		return withRequested(x, requested)
	}
	out := *x
	out.Reasons = []api.Reason{{Code: api.ReasonReserve, Text: zeroWeightText}}
	return &out
}

// withRequested corrects the state of a real server whose requested drain has not reached the reconcile loop yet.
func withRequested(x *api.Server, requested spec.Drain) *api.Server {
	drains := x.Drain != nil && !x.Has(api.ReasonReserve)
	current := drains && (x.Drain.State != admin.Expired || !extends(requested, x.Drain))
	if !requested.On || current {
		return x
	}
	out := *x
	out.Reasons, out.Drain = nil, &api.Drain{State: admin.Draining, Text: "the director has not counted its connections yet"}
	return &out
}

// extends reports whether a requested drain has a later deadline than the one that has expired.
func extends(requested spec.Drain, expired *api.Drain) bool {
	if expired.Until == nil || expired.Since.IsZero() {
		return false
	}
	return requested.Deadline == 0 || requested.Deadline > expired.Until.Sub(expired.Since)+time.Millisecond
}

func (r *Report) addDistributors(s *spec.Spec, cluster *api.Cluster, names []string) {
	r.Distributed = slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !slices.Contains(s.Distribution.Drained, name) })
	if len(r.Distributed) == 0 {
		r.addPools(s, cluster, names)
		return
	}
	switch text, open := Progress(cluster, r.Distributed); {
	case open:
		r.add(admin.Draining, text)
	case text != "":
		r.add(admin.Drained, text)
	case r.State == admin.In:
		r.add(admin.Draining, "no distributor is running")
	}
}

// addPools adds the undrained servers with names. One is in service if all distributors send requests to it.
func (r *Report) addPools(s *spec.Spec, cluster *api.Cluster, names []string) {
	if len(names) == 0 {
		return
	}
	running, late := distributorsOf(cluster)
	for _, pool := range Pools(s.Distribution.PoolConfigs(), s.Distribution.Drained, cluster.Members) {
		for i := range pool.Servers {
			x := &pool.Servers[i]
			switch {
			case !slices.Contains(names, x.Name):
				continue
			case len(running) == 0:
				x.Reasons = []api.Reason{{Text: "no distributor is running"}}
			case len(late) > 0:
				x.Reasons = []api.Reason{{Text: "the change has not reached " + strings.Join(late, ", ") + " yet"}}
			case x.Weight == 0:
				x.Reasons = []api.Reason{{Code: api.ReasonReserve, Text: zeroWeightText}}
			}
			if len(x.Reasons) > 0 {
				x.State = api.Out
			}
			r.AddServer(&pool, x)
		}
	}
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
