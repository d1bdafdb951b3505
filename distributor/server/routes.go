package server

import (
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/routes"
	"github.com/drover-lb/drover/distributor/server/upgrade"
	"github.com/drover-lb/drover/internal/access"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/conf/distconf"
)

// table returns all /v1 routes. Routes that a director also has return the same types.
func (s *site) table() routes.Table {
	shared := routes.Table{
		routes.Status(api.GetDistributorStatus, "Get the state of the listeners and pools", always(s.reporter.status)),
		routes.Events(s.awaitEvents),
		routes.PageLink(func(who string) (string, error) { return s.page.LoginLink(who) }),
	}
	return slices.Concat(shared, routes.OfBalancer(s), routes.Table{{
		Roles:   routes.Admins,
		Handler: routes.WithoutBody(api.GetDistribution, always(s.distribution.Load)),
		Doc:     "Get the configuration that the distributor has received from its cluster", Action: access.ReadSpec,
	}, {
		Roles:   routes.Admins,
		Handler: routes.WithoutBody(api.GetCertificates, always(s.certificateList)),
		Doc:     "List the certificates and the ACME orders",
	}, {
		Roles: routes.Admins, Handler: routes.WithBody(api.RetryCertificates, s.retryOrders),
		Doc: "Repeat failed ACME orders now",
	}, {
		Roles: routes.Admins, Handler: routes.WithBody(api.ReplaceAccounts, s.replaceAccounts),
		Doc: "Deactivate the ACME accounts, and register new ones",
	}, {
		Roles:   routes.Viewers.With(access.Deployer),
		Handler: routes.WithoutBody(api.GetDrains, s.visibleDrains),
		Doc:     "List the drains of a standalone distributor\nA deployer only sees those in its own pools.",
	}, {
		Roles:   routes.Operators.With(access.Deployer),
		Handler: routes.WithBody(api.ChangeDrains, s.adaptDrain), Lacks: func(string) string { return s.Lacks(admin.OpDrain) },
		Doc: "Start or end a drain on a standalone distributor\nThe older form of POST /v1/servers/drain and undrain, with the same rules.",
	}, {
		Roles:   routes.SocketOnly,
		Handler: s.upgradeHandler(),
		Doc:     "Replace the process with the installed program",
	}}).WithDocument(routes.Info{Kind: admin.Distributor, Daemon: "distributor", Socket: distconf.DefaultSocket})
}

func (s *site) visibleDrains(ctx context.Context) ([]api.PoolDrain, error) {
	list := append([]api.PoolDrain{}, s.reporter.view.Load().drains...)
	u := access.FromContext(ctx)
	return slices.DeleteFunc(list, func(d api.PoolDrain) bool { return u != nil && !u.CoversPool(d.Pool) }), nil
}

// adaptDrain serves POST /v1/drains.
func (s *site) adaptDrain(ctx context.Context, in api.DrainRequest) (*api.DrainResult, error) {
	q := admin.Drain{End: in.End,
		ServerDrain: admin.ServerDrain{Service: in.Pool, Server: in.Server, DryRun: in.DryRun, AllowOutage: in.AllowOutage, Who: in.Who}}
	if in.Deadline != 0 && !in.End {
		q.Deadline = &in.Deadline
	}
	out, err := routes.ServeDrain(ctx, s, q)
	if err != nil {
		return nil, err
	}
	return &api.DrainResult{Modified: !out.Unchanged, DryRun: in.DryRun, Servers: out.Servers, Effects: out.Effects,
		Warnings: out.Warnings}, nil
}

// upgradeHandler returns a handler that may take longer than others.
func (s *site) upgradeHandler() routes.Handler {
	h := routes.WithoutBody(api.Upgrade, func(context.Context) (api.Upgraded, error) { return s.upgrade() })
	return routes.Typed(api.Upgrade, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(2 * upgrade.StartTimeout))
		h.ServeHTTP(w, r)
	}))
}

// always adapts a function that cannot fail to a handler.
func always[Out any](get func() Out) func(context.Context) (Out, error) {
	return func(context.Context) (Out, error) { return get(), nil }
}
