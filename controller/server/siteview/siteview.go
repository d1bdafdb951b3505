// Package siteview reads the cluster, the services and the verdict of a director, and their metrics. It changes neither the specification
// nor the roles.
package siteview

import (
	"context"
	"net/http"
	"time"

	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster/gossip/keyshare"
	"github.com/drover-lb/drover/controller"
	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/controller/observe/clientwatch"
	"github.com/drover-lb/drover/controller/pager/events"
	"github.com/drover-lb/drover/controller/pager/incident"
	"github.com/drover-lb/drover/controller/pager/rolehook"
	"github.com/drover-lb/drover/controller/server/hostfiles"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/problem"
)

// statusTimeout limits the wait for the reconcile loop.
const statusTimeout = 10 * time.Second

// Options are the inputs of a [Reader].
type Options struct {
	Director      Parts
	Planned       *PlannedWork
	Health        *health.Engine
	Notifications *events.Notifications // nil for none
	Hooks         *rolehook.Runner      // nil for none
	Pager         *incident.Pager       // nil for none, unless a [Watcher] runs
	Clients       *clientwatch.Monitor  // nil for none
	Files         *hostfiles.Sharer
	Tickets       *keyshare.Director
	Faults        func() []problem.Problem // of this process, as from [problem.Logged]; nil for none
	Fencing       string                   // how leases are enforced
	Unfenced      bool                     // the director has a lease that its kernel does not enforce
}

// Reader reads the state of a site. It is safe for concurrent use.
type Reader struct {
	o          Options
	director   Parts
	start      time.Time
	stateTimes stateTimes
	rivals     rivalTimes
	onsets     problem.Onsets
}

// New returns a Reader, before the director runs.
func New(o Options) *Reader {
	return &Reader{o: o, director: o.Director, start: time.Now(), stateTimes: stateTimes{last: o.Director.Served.Load()}}
}

// Specifications returns the specification in force, as written and with the members of pools.
func (s *Reader) Specifications() (written, full *spec.Spec) {
	f, _ := s.director.Specification.InForce()
	members := s.director.Members.With(&f.Spec)
	return &f.Spec, &members
}

// Status returns the state of this director.
func (s *Reader) Status(ctx context.Context) (*controller.Status, error) {
	st, err := awaitStatus(ctx, s.director.Controller.Status)
	if err == nil && s.o.Clients != nil {
		st.Problems = append(st.Problems, s.o.Clients.Silent()...)
	}
	return st, err
}

// StatusWithoutTables is like [Reader.Status], without the entries for each real server.
func (s *Reader) StatusWithoutTables(ctx context.Context) (*controller.Status, error) {
	return awaitStatus(ctx, s.director.Controller.StatusWithoutTables)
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

// Checks returns the state of the health checks.
func (s *Reader) Checks(ctx context.Context) ([]healthcheck.Report, error) {
	st, err := s.director.Controller.Status(ctx)
	if err != nil {
		return nil, err
	}
	return st.Checks, nil
}
