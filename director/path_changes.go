package director

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/drover-lb/drover/cluster/replica"
	"github.com/drover-lb/drover/controller"
	"github.com/drover-lb/drover/controller/spec"
	"github.com/drover-lb/drover/internal/gossip"
	"github.com/drover-lb/drover/ipvs"
)

const (
	// switchTimeout is how long a command waits for real servers to switch to their new paths, and switchPoll how often it checks.
	switchTimeout = 4 * time.Second
	switchPoll    = 50 * time.Millisecond
)

// formerPaths returns the real servers of now whose forwarding method, tunnel or port differs from was, with their entries in was.
func formerPaths(was, now *spec.Service) map[ipvs.DestKey]*spec.RealServer {
	byAddress := make(map[ipvs.DestKey][]*spec.RealServer, len(was.RealServers)) // the keys have no port
	for i := range was.RealServers {
		k := ipvs.DestKey{Addr: was.RealServers[i].Addr}
		byAddress[k] = append(byAddress[k], &was.RealServers[i])
	}
	listed := make(map[ipvs.DestKey]bool, len(now.RealServers))
	for i := range now.RealServers {
		listed[now.RealServers[i].DestKey] = true
	}
	out := make(map[ipvs.DestKey]*spec.RealServer)
	for i := range now.RealServers {
		r := &now.RealServers[i]
		k := ipvs.DestKey{Addr: r.Addr}
		j := slices.IndexFunc(byAddress[k], func(o *spec.RealServer) bool { return o.DestKey == r.DestKey })
		if j < 0 {
			j = slices.IndexFunc(byAddress[k], func(o *spec.RealServer) bool { return !listed[o.DestKey] })
		}
		if j < 0 {
			continue
		}
		if old := byAddress[k][j]; spec.PathOf(&old.Destination) != spec.PathOf(&r.Destination) {
			out[r.DestKey] = old
		}
		byAddress[k] = slices.Delete(byAddress[k], j, j+1)
	}
	return out
}

// rerouted returns the services of next in which the path to a real server differs from old. Both include the members of their pools.
func rerouted(old, next *spec.Spec) (out []*spec.Service) {
	before := make(map[ipvs.Key]*spec.Service, len(old.Services))
	for i := range old.Services {
		before[old.Services[i].Key] = &old.Services[i]
	}
	for i := range next.Services {
		now := &next.Services[i]
		if was := before[now.Key]; was != nil && !was.Equal(now) && len(formerPaths(was, now)) > 0 {
			out = append(out, now)
		}
	}
	return out
}

// reviewPaths returns the services whose paths change when next replaces old, and warns of those whose new paths cannot be verified.
func (r *reviewer) reviewPaths(old, next *spec.Spec, out *gossip.Changed) []*spec.Service {
	members := r.members.all()
	before, after := old.Expand(members), next.Expand(members)
	services := rerouted(&before, &after)
	for _, s := range services {
		was := &before.Services[slices.IndexFunc(before.Services, func(x spec.Service) bool { return x.Key == s.Key })]
		if text := unverifiedPath(was, s); text != "" {
			out.Outages = append(out.Outages, text)
		}
	}
	return services
}

// unverifiedPath returns a warning if no probe shows that the new paths of a service work; otherwise "".
func unverifiedPath(was, now *spec.Service) (warning string) {
	former := formerPaths(was, now)
	for i := range now.RealServers {
		d := &now.RealServers[i].Destination
		old := former[d.DestKey]
		if old == nil {
			continue
		}
		switch _, conclusive := now.PathChecks(d); {
		case !now.Checked() || !conclusive:
			return fmt.Sprintf("service %q switches to %s untested, because it has no check that expects a reply on that path",
				now.Name, spec.DescribePath(d))
		case d.Forward == ipvs.Masq && old.Forward != ipvs.Masq:
			warning = fmt.Sprintf("service %q switches to masquerading, and no probe shows whether the real servers reply through the director",
				now.Name)
		}
	}
	return warning
}

// awaitPaths waits briefly until the real servers of services have switched to their new paths, and returns a warning for each service
// that still uses an old path, also after an earlier change. began is when the change was requested.
func (r *reviewer) awaitPaths(ctx context.Context, services []*spec.Service, began time.Time) []string {
	if r.paths == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, min(switchTimeout, replica.DefaultTimeout-time.Since(began)))
	defer cancel()
	next := &spec.Spec{}
	for _, s := range services {
		next.Services = append(next.Services, *s)
	}
	for {
		applied, changes := r.paths()
		waiting := rerouted(applied, next)
		changes = slices.DeleteFunc(changes, func(c controller.PathStatus) bool { return c.Switched })
		ours := func(c controller.PathStatus) bool {
			return slices.ContainsFunc(services, func(s *spec.Service) bool { return s.Key == c.Key })
		}
		if len(waiting) == 0 && !slices.ContainsFunc(changes, ours) || ctx.Err() != nil {
			return pathWarnings(waiting, changes)
		}
		select {
		case <-ctx.Done():
		case <-time.After(switchPoll):
		}
	}
}

// pathWarnings describes the services whose change has not reached the controller, and the real servers that have not switched.
func pathWarnings(waiting []*spec.Service, changes []controller.PathStatus) (out []string) {
	for _, s := range waiting {
		out = append(out, fmt.Sprintf("service %q has not switched to its new path yet; see drover status", s.Name))
	}
	for len(changes) > 0 {
		first, all := changes[0], len(changes)
		changes = slices.DeleteFunc(changes, func(c controller.PathStatus) bool { return c.Key == first.Key })
		others := ""
		if n := all - len(changes) - 1; n > 0 {
			others = fmt.Sprintf(" (like %d more)", n)
		}
		out = append(out, fmt.Sprintf("service %q: real server %s%s %s", first.Name, first.ServerName, others, first.Text()))
	}
	return out
}
