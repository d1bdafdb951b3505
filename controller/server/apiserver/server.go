// Package apiserver implements the API of a director: the /v1 routes at its socket and its TLS listener.
package apiserver

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/doctor/examiner"
	"github.com/drover-lb/drover/api/routes"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/cluster/gossip/keyshare"
	"github.com/drover-lb/drover/controller/bans"
	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/controller/observe/clienttable"
	"github.com/drover-lb/drover/controller/observe/clientwatch"
	"github.com/drover-lb/drover/controller/pager/events"
	"github.com/drover-lb/drover/controller/server/hostfiles"
	"github.com/drover-lb/drover/controller/server/rollout"
	"github.com/drover-lb/drover/controller/server/siteview"
	"github.com/drover-lb/drover/controller/server/timeouts"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/ipvs"
)

// Options are the parts above the director that its API uses. Their owner runs them.
type Options struct {
	Config        string                                        // path of the director's file
	Apply         func(context.Context, []ipvs.Command) []error // to the kernel
	View          *siteview.Reader
	Files         *hostfiles.Sharer
	Timeouts      *timeouts.Keeper
	Tickets       *keyshare.Director
	Rollout       *rollout.Rollout
	Health        *health.Engine
	Notifications *events.Notifications
	Clients       *clientwatch.Monitor // nil for none
	Bans          *bans.Service
	Connected     *clienttable.Finder
}

// Server implements the API of a director. The web page calls its exported methods directly.
type Server struct {
	Options
	documents
	drainer   drainer
	director  Parts
	events    *events.Log
	submitted chan struct{} // has a token for each drain on its way to the active director
	selfViews chan struct{} // has a token for each view that is being computed for an agent
}

// New returns the API of a director, and registers the requests of other nodes. Call it before the director runs.
func New(d Parts, ev *events.Log, o Options) *Server {
	texts := documents{spec: d.Specification, path: o.Config}
	s := &Server{Options: o, documents: texts, drainer: d.Specification.NewDrainer(drainEditor{texts, o.View}.edit), director: d, events: ev,
		submitted: make(chan struct{}, maxSubmitted), selfViews: make(chan struct{}, maxSelfViews)}
	isDirector := func(name string) bool {
		return name == d.Settings.Name || slices.Contains(d.Membership.Directors(), name)
	}
	examiner.Serve(d.Node, isDirector)
	gossip.Call[siteview.TableRequest, []byte](gossip.KindTable).Serve(d.Node, onlyFor(isDirector, s.serveTable))
	gossip.ClientsCall.Serve(d.Node, onlyFor(isDirector, s.serveClients))
	api.SelfCall.Serve(d.Node, s.serveSelf)
	eventsCall.Serve(d.Node, onlyFor(isDirector, s.serveEvents))
	return s
}

// onlyFor returns a handler that rejects the requests of other nodes than directors.
func onlyFor[Q, A any](isDirector func(string) bool,
	serve func(context.Context, Q) (A, error)) func(context.Context, string, Q) (A, error) {
	return func(ctx context.Context, from string, q Q) (none A, err error) {
		if !isDirector(from) {
			return none, fmt.Errorf("%s is not a director of this cluster", from)
		}
		return serve(ctx, q)
	}
}

// Balancer has both the changes and the state of a director.
type Balancer struct {
	*Server
	*siteview.Reader
}

var _ routes.ServiceStreamer = Balancer{} // which limits the memory for a large list

// Balancer returns the director as a [routes.Balancer].
func (s *Server) Balancer() Balancer { return Balancer{s, s.View} }

// Monitoring returns the handler for /metrics, /healthz and /readyz. metrics has the metrics of the whole process.
func (s *Server) Monitoring(metrics prometheus.Gatherer) http.Handler {
	return routes.Table{}.ForSocket(routes.Socket{Scrape: s.View.Scrape(metrics), Alive: s.View.Alive, Ready: s.View.Ready})
}

// Handler returns the handler for requests on the socket. monitoring is from [Server.Monitoring]. loginLink creates a link to the web page
// that starts a session for a user of the socket.
func (s *Server) Handler(monitoring http.Handler, loginLink func(who string) (string, error)) http.Handler {
	return s.table(loginLink).ForSocket(routes.Socket{Scrape: monitoring, Alive: s.View.Alive, Ready: s.View.Ready, Monitor: s.Files.Monitor})
}

// UserHandler returns the handler for the authenticated users of the TLS listener.
func (s *Server) UserHandler() http.Handler { return s.table(noLoginLink).ForUsers() }

// noLoginLink rejects a request for a link to the web page.
func noLoginLink(string) (string, error) {
	return "", admin.Refuse(http.StatusForbidden, "only users of the socket get a link to the web page")
}

// Events returns the stored events, oldest first.
func (s *Server) Events() []admin.Event { return s.events.All() }

// EventsAfter returns the stored events with a higher number, oldest first.
func (s *Server) EventsAfter(seq uint64) []admin.Event {
	ctx, cancel := context.WithCancel(context.Background())
	cancel() // it must not wait for one
	return s.events.After(ctx, seq)
}

// AddEvent stores and logs an event.
func (s *Server) AddEvent(level slog.Level, kind, text string) { s.events.Add(level, kind, "%s", text) }
