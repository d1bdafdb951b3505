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
func (s *Server) table() routes.Table {
	shared := routes.Table{
		s.statusRoute(),
		routes.Events(s.events.After),
		s.clusterEventsRoute(),
		routes.PageLink(s.loginLink),
		s.restartRoute(), s.speakerRestartRoute(), s.releaseRoute(),
	}
	own := slices.Concat(s.stateRoutes(), s.specificationRoutes(), s.rolloutRoutes(), s.sourceRoutes(), s.clusterRoutes())
	return slices.Concat(shared, routes.OfBalancer(s.Balancer()), own).WithDocument(apiInfo)
}

func (s *Server) stateRoutes() routes.Table {
	return routes.Table{{
		Pattern: "GET /v1/routing", ID: "getRouting", Roles: routes.Viewers,
		Handler: routes.WithoutBody(func(ctx context.Context) (*gossip.Routing, error) { return s.View.Routing(ctx), nil }),
		Doc:     "Get how this director advertises anycast VIPs\nThe response is null if there are none.",
	}, {
		Pattern: "GET /v1/notify", ID: "getSinks", Roles: routes.Viewers,
		Handler: routes.WithoutBody(func(context.Context) ([]notify.Status, error) { return s.Notifications.Sinks(), nil }),
		Doc:     "List the recipients of notifications",
	}, {
		Pattern: "POST /v1/notify/test", ID: "testSinks", Roles: routes.Admins, Handler: routes.WithBody(s.testSinks),
		Doc: "Send a test event to one recipient, or to all",
	}, {
		Pattern: "GET /v1/timeouts", ID: "getTimeouts", Roles: routes.Admins,
		Handler: routes.WithoutBody(func(ctx context.Context) ([]api.NodeTimeouts, error) { return s.timeouts(ctx, api.Timeouts{}) }),
		Doc:     "Get the timeouts of idle connections on all directors, in seconds",
	}, {
		Pattern: "PUT /v1/timeouts", ID: "setTimeouts", Roles: routes.Admins, Handler: routes.WithBody(s.setTimeouts),
		Doc: "Set the timeouts of idle connections on all directors, in seconds\n0 keeps a timeout.",
	}, {
		Pattern: "POST /v1/zero", ID: "resetCounters", Roles: routes.Admins, Handler: routes.WithBody(s.resetCounters),
		Doc: "Reset the counters of one service, or of all, on all directors",
	}}
}

func (s *Server) specificationRoutes() routes.Table {
	return routes.Table{{
		Pattern: "GET /v1/spec", ID: "getSpecification", Roles: routes.Admins, Handler: routes.WithoutBody(s.knownDocument),
		Doc: "Get the specification in force, as YAML text", Action: access.ReadSpec,
	}, {
		Pattern: "PUT /v1/spec", ID: "applySpecification", Roles: routes.Admins.With(access.Previewer), LargeBody: true,
		Handler: routes.WithRequest[admin.Change](s.serveApply),
		Doc: "Replace the specification on all directors\nAny director accepts the change, and forwards it to the active one. " +
			"Set keep_drains, as drover apply does: otherwise the drains that commands have started end. " +
			"The director first asks the distributors and agents concerned (error code rejected_by_node), and then waits for them (nodes). " +
			"A previewer must set dry_run, and gets no secrets.",
	}, {
		Pattern: "GET /v1/diff", ID: "getDiff", Roles: routes.Admins, Handler: routes.WithoutBody(s.diff),
		Doc: "Compare the table of this director's kernel with the specification", Action: access.ReadSpec,
	}, {
		Pattern: "POST /v1/plan", ID: "plan", Roles: routes.Admins, Handler: routes.WithBody(s.plan), LargeBody: true,
		Doc: "Get the changes that another file would make to the table of this director\nNothing is changed.", Action: access.Preview,
	}, {
		Pattern: "GET /v1/history", ID: "getHistory", Roles: routes.Viewers, Handler: routes.WithoutBody(s.History),
		Doc: "List the versions of the specification, newest first, without their content",
	}, {
		Pattern: "GET /v1/history/{version}", ID: "getVersion", Roles: routes.Admins,
		Handler: routes.WithRequest[routes.NoBody](func(ctx context.Context, r *http.Request) (*api.Entry, error) {
			return s.Version(ctx, r.PathValue("version"))
		}),
		Doc: "Get a version of the specification with its content", Action: access.ReadSpec,
	}, {
		Pattern: "POST /v1/history/{version}/rollback", ID: "rollBack", Roles: routes.Operators,
		Handler: routes.WithRequest[api.Rollback](s.serveRollback),
		Doc: "Restore the exact content of a version, with all its drains\nforce and allow_outage need the role admin. An operator " +
			"gets no secrets.",
	}}
}

func (s *Server) clusterRoutes() routes.Table {
	return routes.Table{{
		Pattern: "GET /v1/cluster", ID: "getCluster", Roles: routes.Viewers,
		Handler: routes.WithRequest[routes.NoBody](func(ctx context.Context, r *http.Request) (*api.Cluster, error) {
			return s.View.Cluster(ctx, r.FormValue("tables") != "false")
		}),
		Doc:   "Get the nodes, groups and votes, as known to this director",
		Query: map[string]string{"tables": "false omits checks, which has an entry for each real server."},
	}, {
		Pattern: "GET /v1/doctor", ID: "examineHost", Roles: routes.Admins,
		Handler: routes.WithRequest[routes.NoBody](func(ctx context.Context, r *http.Request) (*doctor.Examination, error) {
			return examiner.Request(ctx, s.director.Node, r.FormValue("node"))
		}),
		Doc:   "Run drover doctor on the host of a node, without repairs",
		Query: map[string]string{"node": "The name of a director or an agent."}, Required: []string{"node"},
	}, {
		Pattern: "POST /v1/handover", ID: "handOver", Roles: routes.Operators, Handler: routes.WithBody(s.serveHandover),
		Doc: "Move VIPs to another director\nAn operator must set to, and may set neither group nor force.",
	}, {
		Pattern: "POST /v1/maintenance", ID: "setMaintenance", Roles: routes.Admins,
		Handler: routes.WithBody(func(ctx context.Context, x api.Maintenance) (api.Maintenance, error) { return x, s.maintenance(ctx, x) }),
		Doc:     "Keep this director from becoming active, or allow it again",
	}, {
		Pattern: "POST /v1/members/forget", ID: "forgetMember", Roles: routes.Admins, Handler: routes.WithBody(s.forgetMember),
		Doc: "Forget a member of a pool that has left, or whose agent and checks fail\nIts drains stay in the specification until " +
			"they are ended. The voters do not change.",
	}, {
		Pattern: "POST /v1/alone", ID: "promoteAlone", Roles: routes.Admins, Handler: routes.WithBody(s.promoteAlone),
		Doc: "Let this director serve without a majority for a time",
	}, {
		Pattern: "POST /v1/voters/force", ID: "forceVoters", Roles: routes.SocketOnly, Handler: routes.WithoutBody(s.forceVoters),
		Doc: "Use the voters in this director's file without the consent of the former majority",
	}, {
		Pattern: "POST /v1/keys", ID: "changeKeys", Roles: routes.SocketOnly, Handler: routes.WithBody(s.keys),
		Doc: "List, add, use or remove keys of the cluster",
	}, {
		Pattern: "GET /v1/tickets", ID: "getTickets", Roles: routes.SocketOnly,
		Handler: routes.WithoutBody(func(context.Context) ([]admin.TicketPool, error) { return s.Tickets.List(), nil }),
		Doc:     "List the pools that share keys of TLS session tickets",
	}, {
		Pattern: "POST /v1/tickets", ID: "changeTickets", Roles: routes.SocketOnly, Handler: routes.WithBody(s.changeTickets),
		Doc: "Rotate or revoke keys of TLS session tickets",
	}}
}

// statusRoute returns the route for the state of this director.
func (s *Server) statusRoute() routes.Route {
	route := routes.Status("Get the state of this director and its kernel", s.View.Status)
	route.Query = map[string]string{"tables": "false leaves want, have and checks empty, which have an entry for each real server."}
	route.Handler = routes.WithRequest[routes.NoBody](func(ctx context.Context, r *http.Request) (*controller.Status, error) {
		if r.FormValue("tables") == "false" {
			return s.View.StatusWithoutTables(ctx)
		}
		return s.View.Status(ctx)
	})
	return route
}
