package apiserver

import (
	"context"
	"errors"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/apisocket"
	"github.com/drover-lb/drover/api/routes"
	"github.com/drover-lb/drover/internal/access"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/health/outcome"
)

// serveClients responds to the [outcome.Query] of a director.
func (s *Server) serveClients(ctx context.Context, q outcome.Query) (outcome.Report, error) {
	if s.Clients == nil {
		return outcome.Report{}, errors.New("this director does not watch its clients")
	}
	return s.Clients.Outcomes(ctx, &q)
}

func (s *Server) rolloutRoutes() routes.Table {
	return routes.Table{{
		Roles: routes.Operators, Handler: routes.WithBody(api.RollBackChange, s.serveRevert),
		Doc: "Undo the latest change or restore a version, as drover rollback does\nIt never restarts the drain of a command. " +
			"force and allow_outage need the role admin. An operator gets no secrets.",
	}, {
		Roles: routes.Viewers.With(access.Deployer), Handler: routes.WithoutBody(api.GetVerifications, s.verifications),
		Doc: "List the latest changes with verify_seconds that this director has received since its start, with their outcomes\n" +
			"A deployer only sees its own.",
	}, {
		Roles: routes.Admins.With(access.Deployer), Handler: routes.WithBody(api.ShiftShares, s.serveShift),
		Doc: "Change the shares of the pools of a service\nA deployer may do that for its own services, but may neither add a pool nor " +
			"set allow_outage.",
	}}
}

// apply makes a change that a client has requested with its content.
func (s *Server) apply(ctx context.Context, ch admin.Change) (*admin.Changed, error) {
	if !s.director.Specification.Editable() {
		return s.Change(ctx, ch, "") // which has the reason
	}
	return s.Rollout.Apply(ctx, ch, routes.Restricted(ctx) != nil)
}

func (s *Server) serveRevert(ctx context.Context, q admin.Revert) (*admin.Changed, error) {
	access.AuditDryRun(ctx, q.DryRun)
	q.Who = apisocket.Caller(ctx, q.Who)
	if u := routes.Restricted(ctx); u != nil && (q.Force || q.AllowOutage) {
		return nil, routes.Forbid(u, "use --force or --allow-outage")
	}
	out, err := s.RollBack(ctx, q)
	return hideSecrets(ctx, out), err
}

// RollBack restores a version, or undoes the latest change. It does not check the role of the user.
func (s *Server) RollBack(ctx context.Context, q admin.Revert) (*admin.Changed, error) {
	if !s.director.Specification.Editable() {
		return nil, NotReplicatedError(s.Config)
	}
	if err := s.director.Specification.AwaitKnown(ctx); err != nil {
		return nil, admin.WithNotMade(err)
	}
	return s.Rollout.Rollback(ctx, q)
}
