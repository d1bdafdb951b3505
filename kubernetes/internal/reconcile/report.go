package reconcile

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/drover-lb/drover/client"
	"github.com/drover-lb/drover/internal/wakeup"
	"github.com/drover-lb/drover/kubernetes/internal/plan"
)

const (
	// identifyInterval is how often each copy verifies that it can use the API server.
	identifyInterval = 10 * time.Second
	// failureGrace is how long a failure must last before the director's verdict has it. Failovers and restarts cause short ones.
	failureGrace = 10 * time.Second
)

// State is what metrics and probes report.
type State struct {
	Active       bool      // this copy maintains the source
	Stepped      time.Time // when the loop last queried the director; zero before that
	Err          error     // of that step
	FailingSince time.Time // valid if Err is not nil
	Passes       uint64
	FailedPasses uint64
	// Pending, Unavailable and Served count the managed Services at the last pass: those without an address, those that are not known to be
	// served, and the others.
	Pending, Unavailable, Served int
	Outage                       string // see [plan.Plan]; "" unless Active is set
}

// State returns the state of the loop. Any goroutine may call it.
func (l *Loop) State() State {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.state
}

// finishStep records the result of a step, and logs a change.
func (l *Loop) finishStep(passed bool, err error) {
	l.mu.Lock()
	s, before := &l.state, l.state.Err
	s.Active, s.Stepped, s.Err = l.term != nil, time.Now(), err
	if !s.Active {
		s.Outage = ""
	}
	if before == nil {
		s.FailingSince = s.Stepped
	}
	if passed {
		s.Passes++
	}
	if passed && err != nil {
		s.FailedPasses++
	}
	l.mu.Unlock()
	logged := func(err error) bool { return err != nil && !errors.Is(err, ErrListing) }
	switch {
	case err == nil && logged(before):
		l.Log.Info("recovered")
	case logged(err) && (before == nil || err.Error() != before.Error()):
		l.Log.Warn("failed to reconcile; retrying", "error", err)
	}
}

// countServices records the states of the Services in a plan.
func (l *Loop) countServices(services []plan.Service, p *plan.Plan) {
	served := make(map[plan.Object]bool)
	for _, e := range p.Events {
		served[e.Object] = served[e.Object] || e.Reason == plan.Ensured
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	s := &l.state
	s.Pending, s.Unavailable, s.Served, s.Outage = 0, 0, 0, p.Outage
	for i := range services {
		switch x := &services[i]; {
		case !x.Managed:
		case len(x.Status) == 0:
			s.Pending++
		case served[x.Object]:
			s.Served++
		default:
			s.Unavailable++
		}
	}
}

// identify queries the identity of the cluster until ctx ends. On a standby, that also finds credentials that would fail at a takeover.
func (l *Loop) identify(ctx context.Context) {
	for ctx.Err() == nil {
		id, err := l.Cluster.Identify(ctx)
		pause := pollInterval
		l.mu.Lock()
		changed := err == nil && id != l.cluster
		l.apiError = err
		if err == nil {
			l.cluster, pause = id, identifyInterval
		}
		l.mu.Unlock()
		if changed {
			l.signal()
		}
		wakeup.Sleep(ctx, pause)
	}
}

// ownSettings returns the settings of this copy, and why it cannot use the API server. Their cluster is "" until that has responded once.
func (l *Loop) ownSettings() (plan.Settings, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.Settings
	s.Cluster = l.cluster
	if l.cluster == "" && l.apiError == nil {
		return s, ErrListing
	}
	return s, l.apiError
}

func (l *Loop) report() (r client.SourceReport) {
	r.Program = "drover-kubernetes"
	if own, _ := l.ownSettings(); own.Cluster != "" {
		r.Settings = own.String()
	}
	if s := l.State(); s.Err != nil && time.Since(s.FailingSince) >= failureGrace {
		r.Problem = s.Err.Error()
	}
	return r
}

// keepReporting reports to the director while a step takes long, until ctx ends.
func (l *Loop) keepReporting(ctx context.Context) {
	for wakeup.Sleep(ctx, pollInterval); ctx.Err() == nil; wakeup.Sleep(ctx, pollInterval) {
		if time.Since(l.State().Stepped) > pollInterval {
			_, _ = l.Director.ReportSource(ctx, l.Source, l.report()) // the next step reports a failure
		}
	}
}

// query reports to the director, and returns the source. The feedback is nil if the director is of a version without reports.
func (l *Loop) query(ctx context.Context) (*client.Source, *client.SourceFeedback, error) {
	source, err := l.Director.Source(ctx, l.Source)
	if err != nil {
		return nil, nil, fmt.Errorf("failed to read source %q from the director: %w", l.Source, err)
	}
	r := l.report()
	if l.term != nil {
		r.Probe = l.term.awaited
	}
	feedback, err := l.Director.ReportSource(ctx, l.Source, r)
	if e, ok := errors.AsType[*client.Error](err); ok && e.Status == http.StatusNotFound {
		return source, nil, nil
	}
	if err != nil {
		return nil, nil, fmt.Errorf("failed to report to the director: %w", err)
	}
	return source, feedback, nil
}
