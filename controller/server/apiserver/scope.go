package apiserver

import (
	"errors"
	"net/http"
	"slices"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/drains"
	"github.com/drover-lb/drover/api/routes"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/api/spec/edit"
	"github.com/drover-lb/drover/internal/access"
	"github.com/drover-lb/drover/internal/admin"
)

// hasScope reports whether u, which may be nil, is limited to some services and pools.
func hasScope(u *access.User) bool { return u != nil && u.Role == access.Deployer }

// checkService returns an error if a request names a service that does not exist, or is outside the scope of u.
func checkService(u *access.User, q *drains.Request, s *spec.Spec, members []api.Member) error {
	if !q.One {
		return nil
	}
	if pool := q.Pool(s, members); pool != "" {
		if hasScope(u) && !u.CoversPool(pool) {
			return routes.Forbid(u, "drain or undrain in the pool %s", pool)
		}
		return nil
	}
	svc, err := q.Service.Find(s)
	name, pools := q.Service.Name, []string{""}
	if err == nil {
		name, pools = svc.Name, svc.PoolNames()
	}
	switch {
	case hasScope(u) && !u.CoversService(name, pools...):
		return routes.Forbid(u, "drain or undrain in the service %s", q.Service)
	case hasScope(u) && err != nil: // err lists all services
		return admin.Refuse(http.StatusNotFound, "service %s does not exist (drover service list shows the services)", q.Service)
	case err != nil:
		return admin.Refuse(http.StatusNotFound, "%v", err)
	}
	return nil
}

// editInScope applies the edit of a drain to s, a copy of before, and rejects it as a whole if its result differs outside the scope of u. A
// partial drain would report success while the host still gets connections.
func editInScope(u *access.User, q *drains.Request, how edit.Change, before, s *spec.Spec, members []api.Member) error {
	if err := checkService(u, q, s, members); err != nil {
		return err
	}
	err := how(s)
	switch unknown, ok := errors.AsType[*drains.NotFoundError](err); {
	case ok:
		return &admin.Error{Status: http.StatusNotFound, Code: admin.UnknownServer, Text: unknown.Problem}
	case err != nil || !hasScope(u):
		return err
	}
	allowed := before.Clone() // receives the changes that u may make
	for i := range min(len(before.Services), len(s.Services)) {
		old, next := &before.Services[i], &s.Services[i]
		if slices.Equal(old.RealServers, next.RealServers) && slices.Equal(old.MemberDrains(), next.MemberDrains()) {
			continue
		}
		if !u.CoversService(old.Name, old.PoolNames()...) {
			return forbidService(u, old.Name)
		}
		if name := changedWeight(old, next); name != "" {
			return routes.Forbid(u, "change weights: %s has weight 0 in the service %s", name, old.Name)
		}
		allowed.Services[i].RealServers, allowed.Services[i].DrainedMembers = next.RealServers, next.DrainedMembers
		for _, m := range old.Members {
			m.Drain = next.Member(m.Name).Drain
			if m != old.Member(m.Name) {
				allowed.Services[i].SetMember(m)
			}
		}
	}
	for _, name := range slices.Concat(before.Distribution.Drained, s.Distribution.Drained) {
		if slices.Contains(before.Distribution.Drained, name) == slices.Contains(s.Distribution.Drained, name) {
			continue
		}
		if err := checkPools(u, name, before, members); err != nil {
			return err
		}
	}
	allowed.Distribution.Drained, allowed.Distribution.SelfDrained = s.Distribution.Drained, s.Distribution.SelfDrained
	if !allowed.Equal(s) {
		return routes.Forbid(u, "change anything but drains")
	}
	return nil
}

func forbidService(u *access.User, service string) error {
	return routes.Forbid(u, "drain or undrain in the service %s, which also has this server; name one service: SERVICE SERVER", service)
}

// changedWeight returns the name of a real server whose configured weight differs between two versions of a service; "" if there is none.
func changedWeight(old, next *spec.Service) string {
	weights := make(map[string]uint32, len(old.RealServers))
	for i := range old.RealServers {
		weights[old.RealServers[i].Name] = old.RealServers[i].Weight
	}
	for i := range next.RealServers {
		if weight, listed := weights[next.RealServers[i].Name]; listed && weight != next.RealServers[i].Weight {
			return next.RealServers[i].Name
		}
	}
	return ""
}

// checkPools returns an error unless the scope of u has all pools of distributors with a server name: its drain applies to all of them.
func checkPools(u *access.User, name string, s *spec.Spec, members []api.Member) error {
	pools := drains.PoolsWith(&s.Distribution, members, name)
	if len(pools) == 0 {
		return routes.Forbid(u, "undrain %s, which is in no pool now; start its agent first", name)
	}
	if i := slices.IndexFunc(pools, func(pool string) bool { return !u.CoversPool(pool) }); i >= 0 {
		return routes.Forbid(u, "drain or undrain in the distributors' pool %s, which also has this server", pools[i])
	}
	return nil
}

// checkProgressScope returns an error if a drain is also in progress outside the scope of u.
func checkProgressScope(u *access.User, p *drains.Report, s *spec.Spec, members []api.Member) error {
	if !hasScope(u) {
		return nil
	}
	for _, svc := range p.Services {
		if !routes.InScope(u, svc) {
			return forbidService(u, svc.Name)
		}
	}
	for _, name := range p.Distributed {
		if err := checkPools(u, name, s, members); err != nil {
			return err
		}
	}
	return nil
}
