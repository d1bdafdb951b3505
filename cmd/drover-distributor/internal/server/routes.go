package server

import (
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/drover-lb/drover/cmd/drover-distributor/internal/upgrade"
	"github.com/drover-lb/drover/cmd/internal/api"
	"github.com/drover-lb/drover/cmd/internal/app"
	"github.com/drover-lb/drover/cmd/internal/routes"
	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/distributor/config"
	"github.com/drover-lb/drover/internal/access"
	"github.com/drover-lb/drover/internal/gossip"
)

// table returns all /v1 routes. Routes that a director also has return the same types.
func (s *site) table() routes.Table {
	return routes.Table{{
		Pattern: "GET /v1/status", ID: "getStatus", Roles: routes.Viewers,
		Handler: withoutBody(func(context.Context) api.Distributor { return s.reporter.status() }),
		Doc:     "Get the state of the listeners and pools",
	}, {
		Pattern: "GET /v1/distribution", ID: "getDistribution", Roles: routes.Admins,
		Handler: withoutBody(func(context.Context) *api.Distribution { return s.distribution.Load() }),
		Doc:     "Get the configuration that the distributor has received from its cluster", Action: access.ReadSpec,
	}, {
		Pattern: "GET /v1/services", ID: "getServices", Roles: routes.Viewers.With(access.Deployer), Handler: withoutBody(s.visiblePools),
		Doc: "List the pools and their real servers, in the form of services\nA deployer only sees its own pools.",
	}, {
		Pattern: "GET /v1/checks", ID: "getChecks", Roles: routes.Viewers,
		Handler: withoutBody(func(context.Context) []health.Report { return s.reporter.checkReports() }),
		Doc:     "List the results of the health checks",
	}, {
		Pattern: "GET /v1/events", ID: "getEvents", Roles: routes.Viewers, Query: routes.EventsQuery,
		Handler: routes.Typed[routes.NoBody, []api.Event](respond(s.serveEvents)),
		Doc:     "List the events, oldest first",
	}, {
		Pattern: "GET /v1/certificates", ID: "getCertificates", Roles: routes.Admins,
		Handler: withoutBody(func(context.Context) api.Certificates { return s.certificateList() }),
		Doc:     "List the certificates and the ACME orders",
	}, {
		Pattern: "POST /v1/certificates/retry", ID: "retryOrders", Roles: routes.Admins, Handler: withBody[api.Retried](s.retryOrders),
		Doc: "Repeat failed ACME orders now",
	}, {
		Pattern: "GET /v1/drains", ID: "getDrains", Roles: routes.Viewers.With(access.Deployer), Handler: withoutBody(s.visibleDrains),
		Doc: "List the drains of a standalone distributor\nA deployer only sees those in its own pools.",
	}, {
		Pattern: "POST /v1/drains", ID: "changeDrains", Roles: routes.Operators.With(access.Deployer),
		Handler: withBody[api.DrainResult](s.serveDrain),
		Doc: "Start or end a drain on a standalone distributor\n" +
			"allow_outage needs the role admin; deadline_seconds needs admin or deployer. " +
			"For a deployer, the request fails if it would affect a pool outside its scope.",
	}, {
		Pattern: "POST /v1/page", ID: "createPageLink", Roles: routes.SocketOnly,
		Handler: routes.Typed[routes.NoBody, api.PageLink](respond(s.pageLink)),
		Doc:     "Create a link to the web page that allows changes there",
	}, {
		Pattern: "POST /v1/upgrade", ID: "upgrade", Roles: routes.SocketOnly,
		Handler: routes.Typed[routes.NoBody, api.Upgraded](http.HandlerFunc(s.serveUpgrade)),
		Doc:     "Replace the process with the installed program",
	}}.WithDocument(routes.Info{Daemon: "distributor", Socket: config.DefaultSocket})
}

// inScope reports whether the user of a request may see and drain a pool.
func inScope(ctx context.Context, pool string) bool {
	u := access.FromContext(ctx)
	return u == nil || u.CoversPool(pool)
}

func (s *site) visiblePools(ctx context.Context) api.Services {
	list := s.reporter.services()
	list.Services = slices.DeleteFunc(list.Services, func(x api.Service) bool { return !inScope(ctx, x.Name) })
	return list
}

func (s *site) visibleDrains(ctx context.Context) []api.PoolDrain {
	list := append([]api.PoolDrain{}, s.reporter.view.Load().drains...)
	return slices.DeleteFunc(list, func(d api.PoolDrain) bool { return !inScope(ctx, d.Pool) })
}

func (s *site) serveDrain(ctx context.Context, q api.DrainRequest) (out any, err error) {
	access.AuditDryRun(ctx, q.DryRun)
	u, who := routes.Restricted(ctx), app.Caller(ctx, q.Who)
	switch {
	case u == nil || s.member != nil: // a member rejects all drains
		return s.changeDrains(ctx, who, q)
	case q.AllowOutage:
		return nil, routes.Forbid(u, "use --allow-outage")
	case q.Deadline != 0 && u.Role != access.Deployer: // the page has no such option
		return nil, routes.Forbid(u, "use --deadline")
	case q.Pool != "" && !u.CoversPool(q.Pool):
		return nil, routes.Forbid(u, "drain or undrain in the pool %s", q.Pool)
	}
	stopping := s.do(ctx, func() { // no reload can come between the check and the change
		found, _ := findServers(s.reporter.pools(), q) // setDrains reports the error
		if i := slices.IndexFunc(found, func(d api.PoolDrain) bool { return !u.CoversPool(d.Pool) }); i >= 0 {
			err = routes.Forbid(u, "drain or undrain in the pool %s, which also has this server; name one pool: POOL SERVER", found[i].Pool)
			return
		}
		out, err = s.setDrains(who, q)
	})
	if stopping != nil {
		return nil, stopping
	}
	return out, err
}

func (s *site) pageLink(r *http.Request) (any, error) {
	link, err := s.page.LoginLink(app.Caller(r.Context(), ""))
	if err != nil {
		return nil, gossip.Refuse(http.StatusConflict, "%v", err)
	}
	return api.PageLink{URL: link}, nil
}

func (s *site) serveUpgrade(w http.ResponseWriter, r *http.Request) {
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(2 * upgrade.StartTimeout))
	respond(func(*http.Request) (any, error) { return s.upgrade() })(w, r)
}
