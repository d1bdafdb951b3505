package routes

import (
	"context"
	"net/http"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/apisocket"
	"github.com/drover-lb/drover/internal/admin"
)

// OwnHost is an agent, which asks the directors about the real servers on its host.
type OwnHost interface {
	Services(context.Context) (*api.Services, error)
	Drain(context.Context, admin.Drain) (*admin.Changed, error)
	DrainProgress(context.Context, admin.DrainTarget) (*admin.DrainProgress, error)
}

// OfOwnHost returns those routes of a [Balancer] with which a host sees and drains itself.
func OfOwnHost(h OwnHost) Table {
	change := func(route api.RouteWithBody[admin.ServerDrain, *admin.Changed]) Handler {
		return WithBody(route, func(ctx context.Context, in admin.ServerDrain) (*admin.Changed, error) {
			in.Who = apisocket.Caller(ctx, in.Who)
			return h.Drain(ctx, admin.Drain{ServerDrain: in, End: route == api.UndrainServer})
		})
	}
	progress := func(ctx context.Context, r *http.Request) (*admin.DrainProgress, error) {
		return h.DrainProgress(ctx, admin.DrainTarget{Server: r.FormValue("server"), Service: r.FormValue("service")})
	}
	return Table{{
		Roles: SocketOnly, Handler: WithoutBody(api.GetServices, h.Services),
		Doc: "List the services and pools that have this host, as the directors see them\nThe other real servers are omitted.",
	}, {
		Roles: SocketOnly, Handler: change(api.DrainServer), Options: []string{admin.OpThenRemove, admin.OpIfVersion},
		Doc: "Stop new connections to this host\nserver must be the name of this agent. allow_outage and allow_absent are rejected.",
	}, {
		Roles: SocketOnly, Handler: change(api.UndrainServer),
		Doc: "End the drains that this host has started\nserver must be the name of this agent. Other drains continue.",
	}, {
		Roles: SocketOnly, Handler: WithQuery(api.GetDrainProgress, progress),
		Doc:      "Get the progress of this host's drain, or of its return to service",
		Query:    map[string]string{"server": "The name of this agent.", "service": "As in the request for the drain."},
		Required: []string{"server"},
	}}
}
