package apiserver

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net/http"
	"slices"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/apisocket"
	"github.com/drover-lb/drover/api/drains"
	"github.com/drover-lb/drover/api/routes"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/api/spec/edit"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/cluster/replica"
	"github.com/drover-lb/drover/internal/access"
	"github.com/drover-lb/drover/internal/admin"
)

// serveShift changes the shares of a service's pools.
func (s *Server) serveShift(ctx context.Context, q api.Shift) (*admin.Changed, error) {
	access.AuditDryRun(ctx, q.DryRun)
	u := routes.Restricted(ctx)
	switch {
	case u != nil && q.AllowOutage:
		return nil, routes.Forbid(u, "use --allow-outage")
	case q.Service == "" || len(q.Shares) == 0:
		return nil, admin.WithNotMade(admin.Refuse(http.StatusBadRequest, `service and shares are required, such as {"green": 5}`))
	case !s.director.Specification.Editable():
		return nil, admin.WithNotMade(NotReplicatedError(s.Config))
	}
	derive := func() (admin.Change, error) {
		ch, err := s.shifted(ctx, u, &q)
		if err != nil {
			return ch, admin.WithNotMade(err)
		}
		return ch, nil
	}
	out, err := s.Rollout.ApplyEdit(ctx, derive, q.IfVersion == "", u != nil)
	if err == nil && u != nil {
		api.HideSecrets(out)
		out.Warnings, out.Lacking = nil, nil // they may concern any part of the specification
	}
	return out, err
}

// shifted returns the change that gives the specification in force the shares of a request. u is nil for a user without limits.
func (s *Server) shifted(ctx context.Context, u *access.User, q *api.Shift) (admin.Change, error) {
	doc, err := s.knownDocument(ctx)
	if err != nil {
		return admin.Change{}, err
	}
	if q.IfVersion != "" && q.IfVersion != doc.Condition() {
		return admin.Change{}, admin.Refuse(http.StatusConflict, "version %s is in force, not %s", doc.Condition(), q.IfVersion)
	}
	ref := drains.RequestFor(admin.DrainTarget{Service: q.Service}).Service
	check := func(x *spec.Spec) error { return s.checkShift(u, ref, q.Shares, x) }
	r, err := edit.ApplyToService([]byte(doc.Content), ref, check, edit.Shift(ref, q.Shares))
	if _, refused := errors.AsType[*admin.Error](err); err != nil && !refused {
		err = admin.Refuse(http.StatusUnprocessableEntity, "%v", err)
	}
	if err != nil {
		return admin.Change{}, err
	}
	return admin.Change{Content: string(r.Text), Who: apisocket.Caller(ctx, q.Who), What: cmp.Or(q.What, "shift "+q.Service),
		IfVersion: doc.Condition(), DryRun: q.DryRun, AllowOutage: q.AllowOutage, VerifySeconds: q.VerifySeconds}, nil
}

// checkShift rejects the shares of a service that is outside the scope of u, and pools that must not be added to it.
func (s *Server) checkShift(u *access.User, ref edit.Ref, shares map[string]int, x *spec.Spec) error {
	svc, err := ref.Find(x)
	switch {
	case u != nil && (err != nil || !u.CoversService(svc.Name, svc.PoolNames()...)): // err lists all services
		return routes.Forbid(u, "change the shares of the service %s", ref)
	case err != nil:
		return admin.Refuse(http.StatusNotFound, "%v", err)
	}
	for _, pool := range slices.Sorted(maps.Keys(shares)) {
		switch {
		case svc.HasPool(pool):
		case u != nil: // its hosts would get the VIP
			return routes.Forbid(u, "add the pool %s to the service %s: an admin must add it, for example with a share of 0", pool, svc.Name)
		case shares[pool] > 0 && !s.hasMembers(pool):
			return admin.Refuse(http.StatusUnprocessableEntity, "no node is a member of pool %q: correct the name, or give it a share of 0 "+
				"until its members have joined", pool)
		}
	}
	return nil
}

// hasMembers reports whether an agent has announced a pool.
func (s *Server) hasMembers(pool string) bool {
	for _, a := range gossip.Agents(s.director.Node) {
		if a.InPool(pool) {
			return true
		}
	}
	return false
}

// verifications returns the latest verifications that the user may see.
func (s *Server) verifications(ctx context.Context) ([]admin.Verification, error) {
	if !s.director.Specification.Editable() { // it has no history, and accepts no change
		return []admin.Verification{}, nil
	}
	return visibleVerifications(ctx, s.Rollout.Verifications(), s.director.Specification.Log()), nil
}

// visibleVerifications filters list in place. A deployer only gets its own, without the details of the problems.
func visibleVerifications(ctx context.Context, list []admin.Verification, log replica.Log) []admin.Verification {
	if !hasScope(access.FromContext(ctx)) {
		return list
	}
	who := apisocket.Caller(ctx, "")
	list = slices.DeleteFunc(list, func(v admin.Verification) bool {
		e, err := versionIn(log, v.Version)
		return err != nil || e.Who != who
	})
	for i := range list {
		list[i].Evidence = nil
	}
	return list
}
