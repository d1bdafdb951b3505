package routes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/apisocket"
	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/internal/access"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/cmdline"
)

// Balancer is a daemon with real servers: a director or a distributor.
type Balancer interface {
	Verdict(context.Context) (*admin.Verdict, error)
	Services(context.Context) (*api.Services, error)
	Checks(context.Context) ([]healthcheck.Report, error)
	// Drain starts or ends a drain. The request is valid, and the role of the context's user permits its options; Drain enforces the user's
	// scope. An unknown server results in the code [admin.UnknownServer].
	Drain(context.Context, admin.Drain) (*admin.Changed, error)
	// DrainProgress enforces the user's scope, too.
	DrainProgress(context.Context, admin.DrainTarget) (*admin.DrainProgress, error)
	// Lacks returns why the daemon does not support one of the [admin.Drain.Operations]; "" if it does.
	Lacks(operation string) string
}

// OfBalancer returns the routes that directors and distributors share.
func OfBalancer(b Balancer) Table {
	const limits = " allow_outage and weight need the role admin; deadline_seconds and then need admin or deployer. " +
		"For a deployer, the request fails if it would affect a service or pool outside its scope."
	change := func(route api.RouteWithBody[admin.ServerDrain, *admin.Changed]) Handler {
		return WithBody(route, func(ctx context.Context, in admin.ServerDrain) (*admin.Changed, error) {
			return ServeDrain(ctx, b, admin.Drain{ServerDrain: in, End: route == api.UndrainServer})
		})
	}
	progress := func(ctx context.Context, r *http.Request) (*admin.DrainProgress, error) {
		target := admin.DrainTarget{Server: r.FormValue("server"), Service: r.FormValue("service")}
		if err := target.Validate(); err != nil {
			return nil, err
		}
		return b.DrainProgress(ctx, target)
	}
	services := func(ctx context.Context, r *http.Request) (any, error) {
		return listServices(ctx, b, api.ServiceQueryOf(r))
	}
	return Table{Verdict(b.Verdict), {
		Roles:   Viewers.With(access.Deployer),
		Handler: Typed(api.GetServices, respond(services)),
		Doc: "List the services or pools and their real servers, with states and counters\nA deployer only sees its own. " +
			"The parameters only reduce the services of a director.",
		Query: map[string]string{
			"name": "Selects a service, the services at a VIP, or a real server, like the argument of drover explain.",
			"brief": "true adds the verdict, and replaces the real servers with the field affected if there are more than 20 services. " +
				"counts also replaces them if there are more than 100 real servers, and adds server_counts.",
			"active_only": "true omits the traffic of other directors that are on standby.",
		},
	}, {
		Roles: Viewers, Handler: WithoutBody(api.GetChecks, b.Checks),
		Doc: "List the results of the health checks",
	}, {
		Roles: Operators.With(access.Deployer), Handler: change(api.DrainServer),
		Options: []string{admin.OpThenRemove, admin.OpIfVersion}, Lacks: b.Lacks,
		Doc: "Stop new connections to a real server\nThe response does not wait for established connections." + limits,
	}, {
		Roles: Operators.With(access.Deployer), Handler: change(api.UndrainServer),
		Options: []string{admin.OpWeight}, Lacks: b.Lacks,
		Doc: "Send new connections to a drained real server again\nA server that is in service stays unchanged." + limits,
	}, {
		Roles: Viewers.With(access.Deployer), Handler: WithQuery(api.GetDrainProgress, progress),
		Doc:      "Get the progress of a real server's drain, or of its return to service",
		Query:    map[string]string{"server": "As in the request for the drain.", "service": "As in the request for the drain."},
		Required: []string{"server"},
	}}
}

// InScope reports whether u, which may be nil, may see and drain a service or a pool.
func InScope(u *access.User, s *api.Service) bool {
	if u == nil {
		return true
	}
	pools := []string{s.Pool}
	for _, x := range s.Shares {
		pools = append(pools, x.Pool)
	}
	return u.CoversService(s.Name, pools...)
}

// visibleServices returns the services and pools in the scope of the user.
func visibleServices(ctx context.Context, b Balancer) (*api.Services, error) {
	list, err := b.Services(ctx)
	if err != nil {
		return nil, err
	}
	list.Services, list.Pools = visible(ctx, list.Services), visible(ctx, list.Pools)
	return list, nil
}

// visible removes the services or pools outside of the scope of the user. The result is not nil.
func visible(ctx context.Context, list []api.Service) []api.Service {
	return append([]api.Service{}, slices.DeleteFunc(list, func(s api.Service) bool { return !InScope(access.FromContext(ctx), &s) })...)
}

// ServeDrain starts or ends a drain for the caller of a route.
func ServeDrain(ctx context.Context, b Balancer, q admin.Drain) (*admin.Changed, error) {
	q.Who = apisocket.Caller(ctx, q.Who)
	return changeDrain(ctx, b, &q)
}

// changeDrain applies the rules that all balancers share, and passes the request to b.
func changeDrain(ctx context.Context, b Balancer, q *admin.Drain) (*admin.Changed, error) {
	access.AuditDryRun(ctx, q.DryRun)
	if err := cmp.Or(q.Validate(), checkOptions(Restricted(ctx), q), checkSupport(b, q)); err != nil {
		return nil, admin.WithNotMade(err)
	}
	out, err := b.Drain(ctx, *q)
	if e, ok := errors.AsType[*admin.Error](err); ok && e.Code == admin.UnknownServer {
		return nil, admin.WithNotMade(fmt.Errorf("%w%s", e, adviseServer(ctx, b, q.Server)))
	}
	return out, err
}

// checkOptions rejects the options that a restricted user lacks. u may be nil.
func checkOptions(u *access.User, q *admin.Drain) error {
	switch {
	case u == nil:
	case q.AllowOutage || q.Weight != 0:
		return Forbid(u, "use --allow-outage or --weight")
	case u.Role != access.Deployer && (q.Deadline != nil || q.Then != ""): // the page has no such options
		return Forbid(u, "use --deadline or --then")
	}
	return nil
}

func checkSupport(b Balancer, q *admin.Drain) error {
	for _, op := range q.Operations() {
		if why := b.Lacks(op); why != "" {
			return &admin.Error{Status: http.StatusUnprocessableEntity, Code: admin.Unsupported, Text: why}
		}
	}
	return nil
}

// adviseServer returns the end of the message for an unknown real server: the most similar name that the user may see, if any.
func adviseServer(ctx context.Context, b Balancer, server string) string {
	var names []string
	if list, err := visibleServices(ctx, b); err == nil {
		names = list.ServerNames()
	}
	if meant := cmdline.DidYouMean(server, names); meant != "" && !slices.Contains(names, server) {
		return meant
	}
	return " (drover service list shows the existing ones)"
}
