// Package apiserver implements the API of a director: the /v1 routes at its socket and its TLS listener, and the metrics of its services.
package apiserver

import (
	"context"
	"log/slog"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/drover-lb/drover/cluster/settings"
	"github.com/drover-lb/drover/cmd/drover-director/internal/digests"
	"github.com/drover-lb/drover/cmd/drover-director/internal/events"
	"github.com/drover-lb/drover/cmd/drover-director/internal/rollout"
	"github.com/drover-lb/drover/cmd/drover-director/internal/sourcereport"
	"github.com/drover-lb/drover/cmd/internal/api"
	"github.com/drover-lb/drover/cmd/internal/examiner"
	"github.com/drover-lb/drover/cmd/internal/exposition"
	"github.com/drover-lb/drover/cmd/internal/routes"
	"github.com/drover-lb/drover/controller"
	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/director"
	"github.com/drover-lb/drover/internal/access"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/gossip"
	"github.com/drover-lb/drover/internal/gossip/keyshare"
	"github.com/drover-lb/drover/internal/observe/clientwatch"
	"github.com/drover-lb/drover/internal/problem"
	"github.com/drover-lb/drover/ipvs"
)

// statusTimeout limits the wait for the reconcile loop.
const statusTimeout = 10 * time.Second

// Options are what a [Server] needs of its director.
type Options struct {
	Config        string // path of the director's file
	Kernel        Kernel
	CheckMark     uint32 // the first firewall mark of the services that health checks use, which are not shown
	Health        *health.Engine
	Events        *events.Log
	Notifications *events.Notifications // nil for none
	Log           *slog.Logger
}

// Server implements the API of a director. The web page calls its exported methods directly.
type Server struct {
	path          string
	kernel        Kernel
	health        *health.Engine
	events        *events.Log
	notifications *events.Notifications
	log           *slog.Logger
	stateTimes    stateTimes
	knownTimeouts knownTimeouts
	sourceReports sourcereport.Tracker
	rivals        rivalTimes
	onsets        problem.Onsets
	monitor       *access.Monitor
	comparer      digests.Comparer
	listings      chan []ipvs.ServiceEntry // unbuffered, so that a listing is never stale; see [Server.OfferListing]
	submitted     chan struct{}            // has a token for each drain on its way to the active director
	newObserver   func() ServiceObserver   // nil for none; see [Server.ShareSurveys]

	clients *clientwatch.Monitor // nil for none; see [Server.WatchClients]

	// Set by Attach.
	controller *controller.Controller
	director   *director.Director
	tickets    *keyshare.Director
	rollout    *rollout.Rollout
	guard      string
	unfenced   bool
	start      time.Time

	pageLogin atomic.Pointer[func(who string) (string, error)]
}

// New returns a server without a director, which [Server.Attach] adds.
func New(o Options) *Server {
	s := &Server{path: o.Config, kernel: publicTable{Kernel: o.Kernel, mark: o.CheckMark}, health: o.Health, events: o.Events,
		notifications: o.Notifications, log: o.Log, listings: make(chan []ipvs.ServiceEntry), monitor: access.NewMonitor("director", o.Log)}
	s.submitted = make(chan struct{}, maxSubmitted)
	s.monitor.OnProblem = s.accessProblem
	return s
}

// Configure adds the callbacks of the server to the options of its director.
func (s *Server) Configure(o *director.Options) {
	o.EditDrain = s.editDrain
	o.DryRun, o.Replaced = s.dryRun, s.stateTimes.update
	s.unfenced = o.Fence == nil && o.File.Cluster != nil
}

// Attach adds the director, before it runs. fencing describes how leases are enforced.
func (s *Server) Attach(d *director.Director, fencing string) {
	s.controller, s.director, s.guard, s.start = d.Controller, d, fencing, time.Now()
	s.kernel = balancingTable{s.kernel, d.Controller}
	s.tickets, s.rollout = newTickets(d, s.events, s.log), s.newRollout()
	gossip.Call[tableRequest, []byte](gossip.KindTable).Serve(d.Node, s.serveTable)
	examiner.Serve(d.Node, func(name string) bool { return name == d.Settings.Name || slices.Contains(d.Directors(), name) })
	gossip.ClientsCall.Serve(d.Node, s.serveClients)
	eventsCall.Serve(d.Node, s.serveEvents)
}

// Collectors returns the metrics of BGP, of the API and of leases. [Server.Handler] adds the verdict and the services.
func (s *Server) Collectors() []prometheus.Collector {
	out := []prometheus.Collector{routingMetrics{s}, s.monitor}
	if s.director.Settings.Mode == settings.Lease {
		out = append(out, leaseMetrics{s.director.Settings.Groups, s.director.Election})
	}
	return out
}

// Handler returns the handler for requests on the socket. metrics has the metrics of the whole process.
func (s *Server) Handler(metrics prometheus.Gatherer) http.Handler {
	scrape := exposition.Handler(metrics, s.collectMetrics, func() time.Duration { return scrapeTimeout + s.workTime() })
	return s.table().ForSocket(routes.Socket{Scrape: scrape, Alive: s.alive, Ready: s.ready, Monitor: s.monitor})
}

// UserHandler returns the handler for the authenticated users of the TLS listener.
func (s *Server) UserHandler() http.Handler { return s.table().ForUsers() }

// Status returns the state of this director.
func (s *Server) Status(ctx context.Context) (*controller.Status, error) {
	st, err := awaitStatus(ctx, s.controller.Status)
	if err == nil && s.clients != nil {
		st.Problems = append(st.Problems, s.clients.Silent()...)
	}
	return st, err
}

// awaitStatus calls get, which waits for the reconcile loop, with a timeout.
func awaitStatus(ctx context.Context, get func(context.Context) (*controller.Status, error)) (*controller.Status, error) {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	st, err := get(ctx)
	if err != nil {
		return nil, admin.Refuse(http.StatusServiceUnavailable, "the reconcile loop does not respond: this host may be overloaded")
	}
	return st, nil
}

// Events returns the stored events, oldest first.
func (s *Server) Events() []api.Event { return s.events.All() }

// AddEvent stores and logs an event.
func (s *Server) AddEvent(level slog.Level, kind, text string) { s.events.Add(level, kind, "%s", text) }

// SetLoginLink sets the function that creates a link to the web page. The link starts a session for a user of the socket.
func (s *Server) SetLoginLink(f func(who string) (string, error)) { s.pageLogin.Store(&f) }

func (s *Server) loginLink(who string) (string, error) {
	f := s.pageLogin.Load()
	if f == nil {
		return "", admin.Refuse(http.StatusServiceUnavailable, "the director is still starting")
	}
	return (*f)(who)
}
