package apiserver

import (
	"context"
	"net/http"
	"net/netip"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/apisocket"
	"github.com/drover-lb/drover/api/routes"
	"github.com/drover-lb/drover/controller/bans"
	"github.com/drover-lb/drover/internal/access"
	"github.com/drover-lb/drover/internal/admin"
)

func (s *Server) clientRoutes() routes.Table {
	return routes.Table{{
		Roles:   routes.Viewers.With(access.Banner),
		Handler: routes.WithoutBody(api.GetBans, func(ctx context.Context) ([]api.Ban, error) { return s.Bans.List(caller(ctx, "")), nil }),
		Doc:     "List the bans and block lists, newest first\nA viewer gets only networks, and a banner only its own bans.",
	}, {
		Roles: routes.Operators.With(access.Banner), LargeBody: true,
		Handler: routes.WithBody(api.AddBans, func(ctx context.Context, q api.BanRequest) (*api.BansChanged, error) {
			return s.Bans.Ban(ctx, caller(ctx, q.Who), &q)
		}),
		Doc: "Ban clients on all directors, or replace a block list\nThe specification does not change. A banner may not set force, and " +
			"replaces only its own lists.",
	}, {
		Roles: routes.Operators.With(access.Banner),
		Handler: routes.WithBody(api.LiftBans, func(ctx context.Context, q api.UnbanRequest) (*api.BansChanged, error) {
			return s.Bans.Unban(ctx, caller(ctx, q.Who), &q)
		}),
		Doc: "Lift bans on all directors, or remove a block list\nA banner lifts only its own bans.",
	}, {
		Roles: routes.Viewers,
		Handler: routes.WithoutBody(api.GetTopClients, func(ctx context.Context) (*api.TopClients, error) {
			return s.TopClients(ctx, caller(ctx, "").User), nil
		}),
		Doc: "Get the busiest addresses and networks of each service\nEach director that gets clients reads its connection table, for at " +
			"most 5 s. A viewer gets only networks.",
	}, {
		Roles: routes.Operators,
		Handler: routes.WithQuery(api.GetClient, func(ctx context.Context, r *http.Request) (*api.ClientReport, error) {
			return s.Client(ctx, r.PathValue("address"))
		}),
		Doc: "Get the real servers of a client, and the lists and bans that refuse it\nEach director that gets clients reads its connection " +
			"table, for at most 5 s.",
	}}
}

func caller(ctx context.Context, claimed string) bans.Caller {
	return bans.Caller{Text: apisocket.Caller(ctx, claimed), User: access.FromContext(ctx)}
}

// TopClients returns the busiest clients, as far as u may see them. u is nil for the socket.
func (s *Server) TopClients(ctx context.Context, u *access.User) *api.TopClients {
	top := s.Connected.Top(ctx)
	if u != nil && u.Role == access.Viewer {
		for i := range top.Services {
			top.Services[i].Addresses = nil
		}
	}
	return top
}

// Client returns what the directors know about the client with an address.
func (s *Server) Client(ctx context.Context, address string) (*api.ClientReport, error) {
	a, err := netip.ParseAddr(address)
	if err != nil || a.Zone() != "" {
		return nil, admin.Refuse(http.StatusBadRequest, "%.100q is not the address of a client, such as 203.0.113.7", address)
	}
	report := s.Connected.Client(ctx, a.Unmap())
	report.Bans = s.Bans.Covering(a.Unmap())
	return report, nil
}
