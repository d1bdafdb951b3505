package apiserver

import (
	"context"
	"net/http"
	"reflect"
	"slices"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/doctor"
	"github.com/drover-lb/drover/api/doctor/examiner"
	"github.com/drover-lb/drover/api/routes"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/controller"
	"github.com/drover-lb/drover/controller/plan"
	"github.com/drover-lb/drover/internal/access"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/notify"
)

// apiInfo describes the API for its OpenAPI document.
var apiInfo = routes.Info{Kind: admin.Director, Daemon: "director", Socket: spec.DefaultSocket, Encodings: map[reflect.Type]reflect.Type{
	reflect.TypeFor[controller.Status](): reflect.TypeFor[controller.Status](),
	reflect.TypeFor[plan.Plan](): reflect.TypeFor[struct {
		Summary string      `json:"summary"`
		Counts  plan.Counts `json:"counts"`
		Ops     []struct {
			Op      string `json:"op"`
			Service string `json:"service"`
			Server  string `json:"server,omitempty"`
			Command string `json:"command"`
			Old     string `json:"old,omitempty"`
		} `json:"ops"`
		Strangers []string `json:"strangers"`
		Beside    []string `json:"beside,omitempty"`
	}](),
}}

// table returns all /v1 routes. It is the source of the socket's routes, of the permissions over TLS, and of docs/openapi/director.json.
//
// Viewers and operators may do what the page lets them do. The page does not show the text of the specification, which can contain
// password hashes and the headers of checks.
func (s *Server) table(loginLink func(who string) (string, error)) routes.Table {
	shared := routes.Table{
		s.statusRoute(),
		routes.Events(s.events.After),
		s.clusterEventsRoute(),
		routes.PageLink(loginLink),
		s.restartRoute(), s.speakerRestartRoute(), s.releaseRoute(),
	}
	own := slices.Concat(s.stateRoutes(), s.specificationRoutes(), s.rolloutRoutes(), s.sourceRoutes(), s.clusterRoutes(), s.clientRoutes())
	return slices.Concat(shared, routes.OfBalancer(s.Balancer()), own).WithDocument(apiInfo)
}

func (s *Server) stateRoutes() routes.Table {
	return routes.Table{{
		Roles:   routes.Viewers,
		Handler: routes.WithoutBody(api.GetRouting, func(ctx context.Context) (*gossip.Routing, error) { return s.View.Routing(ctx), nil }),
		Doc:     "Get how this director advertises anycast VIPs\nThe response is null if there are none.",
	}, {
		Roles:   routes.Viewers,
		Handler: routes.WithoutBody(api.GetSinks, func(context.Context) ([]notify.Status, error) { return s.Notifications.Sinks(), nil }),
		Doc:     "List the recipients of notifications",
	}, {
		Roles: routes.Admins, Handler: routes.WithBody(api.TestSinks, s.testSinks),
		Doc: "Send a test event to one recipient, or to all",
	}, {
		Roles: routes.Admins,
		Handler: routes.WithoutBody(api.GetTimeouts,
			func(ctx context.Context) ([]api.NodeTimeouts, error) { return s.timeouts(ctx, api.Timeouts{}) }),
		Doc: "Get the timeouts of idle connections on all directors, in seconds",
	}, {
		Roles: routes.Admins, Handler: routes.WithBody(api.SetTimeouts, s.setTimeouts),
		Doc: "Set the timeouts of idle connections on all directors, in seconds\n0 keeps a timeout.",
	}, {
		Roles: routes.Admins, Handler: routes.WithBody(api.ResetCounters, s.resetCounters),
		Doc: "Reset the counters of one service, or of all, on all directors",
	}}
}

func (s *Server) specificationRoutes() routes.Table {
	return routes.Table{{
		Roles: routes.Admins, Handler: routes.WithoutBody(api.GetSpecification, s.knownDocument),
		Doc: "Get the specification in force, as YAML text", Action: access.ReadSpec,
	}, {
		Roles: routes.Admins.With(access.Previewer), LargeBody: true,
		Handler: routes.WithRequest(api.ApplySpecification, s.serveApply),
		Doc: "Replace the specification on all directors\nAny director accepts the change, and forwards it to the active one. " +
			"Set keep_drains, as drover apply does: otherwise the drains that commands have started end. " +
			"The director first asks the distributors and agents concerned (error code rejected_by_node), and then waits for them (nodes). " +
			"A previewer must set dry_run, and gets no secrets.",
	}, {
		Roles: routes.Admins, Handler: routes.WithoutBody(api.GetDiff, s.diff),
		Doc: "Compare the table of this director's kernel with the specification", Action: access.ReadSpec,
	}, {
		Roles: routes.Admins, Handler: routes.WithBody(api.PlanFile, s.plan), LargeBody: true,
		Doc: "Get the changes that another file would make to the table of this director\nNothing is changed.", Action: access.Preview,
	}, {
		Roles: routes.Viewers, Handler: routes.WithoutBody(api.GetHistory, s.History),
		Doc: "List the versions of the specification, newest first, without their content",
	}, {
		Roles: routes.Admins,
		Handler: routes.WithQuery(api.GetVersion, func(ctx context.Context, r *http.Request) (*api.Entry, error) {
			return s.Version(ctx, r.PathValue("version"))
		}),
		Doc: "Get a version of the specification with its content", Action: access.ReadSpec,
	}, {
		Roles:   routes.Operators,
		Handler: routes.WithRequest(api.RestoreVersion, s.serveRollback),
		Doc: "Restore the exact content of a version, with all its drains\nforce and allow_outage need the role admin. An operator " +
			"gets no secrets.",
	}}
}

func (s *Server) clusterRoutes() routes.Table {
	return routes.Table{{
		Roles: routes.Viewers,
		Handler: routes.WithQuery(api.GetCluster, func(ctx context.Context, r *http.Request) (*api.Cluster, error) {
			return s.View.Cluster(ctx, r.FormValue("tables") != "false")
		}),
		Doc:   "Get the nodes, groups and votes, as known to this director",
		Query: map[string]string{"tables": "false omits checks, which has an entry for each real server."},
	}, {
		Roles: routes.Admins,
		Handler: routes.WithQuery(doctor.ExamineHost, func(ctx context.Context, r *http.Request) (*doctor.Examination, error) {
			return examiner.Request(ctx, s.director.Node, r.FormValue("node"))
		}),
		Doc:   "Run drover doctor on the host of a node, without repairs",
		Query: map[string]string{"node": "The name of a director or an agent."}, Required: []string{"node"},
	}, {
		Roles: routes.Operators, Handler: routes.WithBody(api.HandOver, s.serveHandover),
		Doc: "Move VIPs to another director\nAn operator must set to, and may set neither group nor force.",
	}, {
		Roles: routes.Admins,
		Handler: routes.WithBody(api.SetMaintenance,
			func(ctx context.Context, x api.Maintenance) (api.Maintenance, error) { return x, s.maintenance(ctx, x) }),
		Doc: "Keep this director from becoming active, or allow it again",
	}, {
		Roles: routes.Admins, Handler: routes.WithBody(api.ForgetMember, s.forgetMember),
		Doc: "Forget a member of a pool that has left, or whose agent and checks fail\nIts drains stay in the specification until " +
			"they are ended. The voters do not change.",
	}, {
		Roles: routes.Admins, Handler: routes.WithBody(api.PromoteAlone, s.promoteAlone),
		Doc: "Let this director serve without a majority for a time",
	}, {
		Roles: routes.SocketOnly, Handler: routes.WithoutBody(api.ForceVoters, s.forceVoters),
		Doc: "Use the voters in this director's file without the consent of the former majority",
	}, {
		Roles: routes.SocketOnly, Handler: routes.WithBody(api.ChangeKeys, s.keys),
		Doc: "List, add, use or remove keys of the cluster",
	}, {
		Roles:   routes.SocketOnly,
		Handler: routes.WithoutBody(api.GetTickets, func(context.Context) ([]admin.TicketPool, error) { return s.Tickets.List(), nil }),
		Doc:     "List the pools that share keys of TLS session tickets",
	}, {
		Roles: routes.SocketOnly, Handler: routes.WithBody(api.ChangeTickets, s.changeTickets),
		Doc: "Rotate or revoke keys of TLS session tickets",
	}}
}

// statusRoute returns the route for the state of this director.
func (s *Server) statusRoute() routes.Route {
	complete := api.Route[*controller.Status](api.GetDirectorStatus) // with the pending changes, which no command decodes
	route := routes.Status(complete, "Get the state of this director and its kernel", s.View.Status)
	route.Query = map[string]string{"tables": "false leaves want, have and checks empty, which have an entry for each real server."}
	route.Handler = routes.WithQuery(complete, func(ctx context.Context, r *http.Request) (*controller.Status, error) {
		if r.FormValue("tables") == "false" {
			return s.View.StatusWithoutTables(ctx)
		}
		return s.View.Status(ctx)
	})
	return route
}
