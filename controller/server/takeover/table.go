package takeover

import (
	"fmt"
	"slices"
	"strings"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/controller/plan"
	"github.com/drover-lb/drover/ipvs"
)

// compareTables compares the table that follows from the checks with the kernel's, and counts the servers that agree. A server with
// weight 0 equals a missing one. A standby of ldirectord or of a script has no table, so there, all servers are expected to pass.
func compareTables(s *spec.Spec, view health.View, have plan.State, standby bool) (out []difference, same int) {
	if standby && len(have.Services) == 0 {
		have = plan.Want(s)
	}
	table := health.Table{Spec: s, View: view}
	want, have := serving(table.Wanted(), view), serving(have, nil)
	services := make(map[ipvs.Key]*spec.Service, len(s.Services))
	for i := range s.Services {
		services[s.Services[i].Key] = &s.Services[i]
	}
	same = want.Servers()
	added := map[ipvs.Key]bool{}
	for _, op := range plan.Diff(want, have, func(ipvs.Key) bool { return true }).Ops {
		key := op.Service.Key
		if op.Kind == plan.AddServer || op.Kind == plan.EditServer {
			same--
		}
		switch {
		case added[key]: // the difference of the service covers its servers
		case op.Kind == plan.DeleteService:
			out = append(out, differs("service/"+nameOf(key.String()), "it is served now, but the specification lacks it"))
		case op.Kind == plan.AddService:
			added[key] = true
			out = append(out, differs("service/"+nameOf(services[key].Name), "%s is not served now", key))
		case op.Kind == plan.EditService:
			out = append(out, differs("service/"+nameOf(services[key].Name), "it has %s now, and would get %s", op.Old(), op))
		default:
			out = append(out, serverDifference(op, services[key], view[key]))
		}
	}
	return out, same
}

// serving returns a table with only the servers that get new connections. One that fails its checks does not count, even if panic mode
// keeps it.
func serving(table plan.State, view health.View) plan.State {
	services := slices.Clone(table.Services)
	for i := range services {
		s := &services[i]
		s.Slots, s.Servers = nil, slices.DeleteFunc(slices.Clone(s.Servers), func(d ipvs.Destination) bool {
			verdicts := view[s.Key]
			isDown := verdicts != nil && !verdicts.Sorry && verdicts.Servers[d.DestKey].State == health.Down
			return d.Weight == 0 || isDown
		})
	}
	return plan.NewState(services)
}

func serverDifference(op plan.Op, service *spec.Service, verdicts *health.Service) difference {
	key := op.Server.DestKey
	name := fmt.Sprintf("server/%s/%s", nameOf(service.Name), nameOf(key.String()))
	if key.Port == service.Port {
		name = fmt.Sprintf("server/%s/%s", nameOf(service.Name), key.Addr)
	}
	listed := slices.ContainsFunc(service.RealServers, func(d spec.RealServer) bool { return d.DestKey == key })
	switch {
	case op.Kind == plan.EditServer:
		return differs(name, "it has %s now, and would get %s", op.Old(), op)
	case op.Kind == plan.AddServer:
		return differs(name, "it gets no clients now, but would get them with weight %d", op.Server.Weight)
	case !listed && service.Health.Sorry.DestKey != key:
		return differs(name, "it gets clients now, but the specification lacks it")
	case verdicts != nil && verdicts.Servers[key].State == health.Down:
		return differs(name, "it gets clients now, but fails its new check: %s", verdicts.Servers[key].Reason)
	}
	return differs(name, "it gets clients now, but would get none")
}

// nameOf returns a text as a part of a name that needs no quotes in a shell.
func nameOf(text string) string {
	return strings.NewReplacer(" ", "-", "[", "", "]", "", ",", "+").Replace(text)
}
