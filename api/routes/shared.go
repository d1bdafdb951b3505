package routes

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/apisocket"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/access"
	"github.com/drover-lb/drover/internal/admin"
)

// metricsTimeout is the time limit of a scrape.
const metricsTimeout = 10 * time.Second

// Socket has what a daemon serves on its socket in addition to its table.
type Socket struct {
	Metrics      prometheus.Gatherer         // nil for none
	Scrape       http.Handler                // serves /metrics instead of Metrics
	Alive, Ready func(context.Context) error // see [HandleProbes]
	Monitor      *access.Monitor             // receives the audit trail; may be nil
}

// MetricsHandler serves metrics to Prometheus.
func MetricsHandler(g prometheus.Gatherer) http.Handler {
	return promhttp.HandlerFor(g, promhttp.HandlerOpts{
		ErrorHandling: promhttp.ContinueOnError, MaxRequestsInFlight: 4, Timeout: metricsTimeout,
	})
}

// ForSocket returns the handler for the requests on a socket: the table, /metrics and the probes.
func (t Table) ForSocket(s Socket) http.Handler {
	mux := http.NewServeMux()
	if s.Scrape != nil {
		mux.Handle("GET /metrics", s.Scrape)
	} else if s.Metrics != nil {
		mux.Handle("GET /metrics", MetricsHandler(s.Metrics))
	}
	HandleProbes(mux, s.Alive, s.Ready)
	t.audited(s.Monitor).register(mux)
	rejectOthers(mux)
	return mux
}

// Status returns the route for the state of a daemon, whose type depends on its kind.
func Status[Out any](route api.Route[Out], doc string, get func(context.Context) (Out, error)) Route {
	return Route{Roles: Viewers, Handler: WithoutBody(route, get), Doc: doc}
}

// Verdict returns the route for the verdict of a daemon.
func Verdict(get func(context.Context) (*admin.Verdict, error)) Route {
	return Route{Roles: Viewers, Handler: WithoutBody(api.GetVerdict, get),
		Doc: "Get whether clients are served, with all problems"}
}

// PageLink returns the route that creates a link to the web page. The link starts a session for the user of the socket.
func PageLink(login func(who string) (string, error)) Route {
	serve := func(ctx context.Context) (*api.PageLink, error) {
		link, err := login(apisocket.Caller(ctx, ""))
		if _, refused := errors.AsType[*admin.Error](err); err != nil && !refused {
			err = admin.Refuse(http.StatusConflict, "%v", err)
		}
		return &api.PageLink{URL: link}, err
	}
	return Route{Roles: SocketOnly, Handler: WithoutBody(api.CreatePageLink, serve),
		Doc: "Create a link to the web page that allows changes there"}
}

// Restart returns the route that admits one voter at a time to a rolling restart.
func Restart(await func(context.Context) (gossip.RestartTurn, error)) Route {
	return Route{Roles: SocketOnly, Handler: WithoutBody(api.AwaitRestart, await),
		Doc: "Wait until this voter may restart\nAn agent that does not vote returns 404, and may restart at any time."}
}
