package siteview

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/drover-lb/drover/api/doctor"
	"github.com/drover-lb/drover/api/verdict"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/notify"
	"github.com/drover-lb/drover/internal/problem"
	"github.com/drover-lb/drover/internal/wakeup"
)

const (
	// problemsInterval is how often the director of a small site reports its own problems. Each service adds problemsPerService.
	problemsInterval    = 2 * time.Second
	problemsPerService  = 5 * time.Millisecond
	maxProblemsInterval = 10 * time.Second
	// sinkGrace is how long a sink may fail before the other directors show that.
	sinkGrace = 5 * time.Minute
)

// shareProblems reports the problems that only this director can see to the others, until ctx ends.
func (s *Reader) shareProblems(ctx context.Context, log *slog.Logger) {
	for !s.director.Settings.Standalone {
		problems := s.ownProblems(ctx)
		if ctx.Err() != nil {
			return
		}
		if err := gossip.Report(s.director.Node, verdict.DirectorTopic, problems...); err != nil {
			log.Warn("failed to report the problems of this director", "error", err)
		}
		f, _ := s.director.Specification.InForce()
		select {
		case <-wakeup.After(min(problemsInterval+problemsPerService*time.Duration(len(f.Spec.Services)), maxProblemsInterval)):
		case <-ctx.Done():
			return
		}
	}
}

func (s *Reader) ownProblems(ctx context.Context) []problem.Problem {
	name := s.director.Settings.Name
	st, err := awaitStatus(ctx, s.director.Controller.StatusWithoutChecks)
	if err != nil {
		return []problem.Problem{problem.DirectorHangs.New(problem.Details{
			Text: name + " cannot apply changes to its kernel", Cause: err.Error(), Fix: "run drover restart on " + name})}
	}
	out := append(verdict.OfDirector(name, &st.Status, s.hooks()), s.faults()...)
	if s.o.Notifications != nil {
		out = append(out, failingSinks(name, s.o.Notifications.Sinks(), time.Now())...)
	}
	if s.o.Unfenced {
		out = append(out, problem.Remark.New(problem.Details{Text: name + ": the lease is enforced by " + s.o.Fencing}))
	}
	return out
}

// failingSinks returns a notice for each sink of a director that has failed for sinkGrace.
func failingSinks(name string, sinks []notify.Status, now time.Time) (out []problem.Problem) {
	for _, n := range sinks {
		if !n.Failing.IsZero() && now.Sub(n.Failing) >= sinkGrace {
			out = append(out, problem.Remark.New(problem.Details{Subject: n.Name, Since: n.Failing.UTC().Truncate(time.Second),
				Text: name + ": notifications to " + n.Name + " are failing", Cause: n.Error,
				Fix: "repair the sink, and run drover notify test on " + name}))
		}
	}
	return out
}

// doctorSubject returns the specification for the doctor; nil if it has no VIPs.
func (s *Reader) doctorSubject() *doctor.Facts {
	if f, _ := s.director.Specification.InForce(); len(f.Spec.VIPs) > 0 {
		return &doctor.Facts{Director: f}
	}
	return nil
}

// hooks returns the state of the role hooks.
func (s *Reader) hooks() []admin.Hook {
	if s.o.Hooks == nil {
		return nil
	}
	return s.o.Hooks.Status()
}

// reported returns the problems of all live nodes, except for directors that are leaving or belong to another cluster.
func (s *Reader) reported() (out []gossip.Reported) {
	excluded := slices.Concat(s.director.Membership.Foreign(), s.director.Membership.Leaving())
	for _, r := range gossip.AllProblems(s.director.Node) {
		if r.Node == s.director.Settings.Name || !slices.Contains(excluded, r.Node) {
			out = append(out, r)
		}
	}
	return out
}
