// Package hostfiles compares what each director keeps itself: the files of its API, and the reports of the programs of sources.
package hostfiles

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/cluster/replica"
	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/controller/pager/events"
	"github.com/drover-lb/drover/controller/server/sourcereport"
	"github.com/drover-lb/drover/internal/access"
	"github.com/drover-lb/drover/internal/conf/notifyconf"
	"github.com/drover-lb/drover/internal/problem"
	"github.com/drover-lb/drover/internal/wakeup"
)

// accessRecord has the problems in the files of a director's API.
const accessRecord gossip.Record[[]access.Problem] = "access"

// Membership lists the directors of the cluster.
type Membership interface {
	Directors() []string // including those that are joining or leaving
	Leaving() []string
	Foreign() []string // live nodes of other clusters
}

// Specification has the files and sources of a director.
type Specification interface {
	Own() *spec.File
	Written() *spec.File
	SourceLog(ctx context.Context, name string) (replica.Log, error)
}

// Options are the inputs of a [Sharer].
type Options struct {
	Node          *cluster.Node
	Membership    Membership
	Specification Specification
	ProbeLoad     func() health.ProbeLoad
	Events        *events.Log
	Log           *slog.Logger
}

// Sharer exchanges that state with the other directors.
type Sharer struct {
	Monitor *access.Monitor // the audit trail of the API, and the state of its files
	Sources sourcereport.Tracker

	o        Options
	comparer comparer
}

// New returns a Sharer that adds an event for each new problem in the files of the API.
func New(o Options) *Sharer {
	s := &Sharer{Monitor: access.NewMonitor("director", o.Log), o: o}
	s.Monitor.OnProblem = func(p access.Problem) {
		level := slog.LevelError
		if p.Notice {
			level = slog.LevelWarn
		}
		o.Events.Add(level, notifyconf.Reload, "%s", p.Text)
	}
	return s
}

// Run publishes the state of the files that this director keeps itself and of the programs of its sources, and compares
// them with the others, until ctx ends.
func (s *Sharer) Run(ctx context.Context) {
	for failed := false; ; {
		var problems []access.Problem
		r := s.Monitor.Report()
		if r != nil {
			problems = r.Problems
		}
		node, digests := s.o.Node, s.Sources.Digests(time.Now())
		maps.Copy(digests, s.digests(r))
		maps.Copy(digests, pagerDigests(s.o.Specification.Own().Notify))
		err := errors.Join(gossip.DigestsRecord.Publish(node, digests), accessRecord.Publish(node, problems),
			s.shareSources(ctx))
		if err != nil && !failed {
			s.o.Log.Warn("failed to announce the state of this director's files", "error", err)
		}
		failed = err != nil
		s.differences()
		select {
		case <-wakeup.After(access.ReloadInterval):
		case <-ctx.Done():
			return
		}
	}
}

// digests returns everything that must be equal on all directors, but is not replicated. r is nil without a TLS listener.
func (s *Sharer) digests(r *access.Report) gossip.Digests {
	const subjectAPI = "http: tls"
	switch {
	case r != nil:
		return gossip.Digests{
			subjectAPI:  {Sum: "on", Origin: "API enabled", Optional: true},
			"users":     {Sum: r.UsersDigest, Origin: r.Users},
			"client_ca": {Sum: r.ClientCADigest, Origin: cmp.Or(r.ClientCA, "not set")},
		}
	case s.o.Specification.Own().HTTP.TLS == nil:
		return gossip.Digests{subjectAPI: {Sum: "off", Origin: "no API", Optional: true}}
	}
	return nil // the files have not been read yet
}

// pagerDigests only says whether a director can page: the names and recipients of its sinks may differ from those of the others.
func pagerDigests(sinks []notifyconf.Sink) gossip.Digests {
	const subject = "notify: whether they have a sink for incidents"
	if i := slices.IndexFunc(sinks, func(s notifyconf.Sink) bool { return slices.Contains(s.Events, notifyconf.Incident) }); i >= 0 {
		return gossip.Digests{subject: {Sum: "on", Origin: "sink " + sinks[i].Name}}
	}
	return gossip.Digests{subject: {Sum: "off", Origin: "none, so it cannot page"}}
}

func (s *Sharer) differences() []api.Difference {
	return s.comparer.compare(gossip.DigestsRecord.Alive(s.o.Node, s.outsiders()...), time.Now())
}

// outsiders returns the directors that are leaving, or belong to another cluster.
func (s *Sharer) outsiders() []string {
	return slices.Concat(s.o.Membership.Foreign(), s.o.Membership.Leaving())
}

// AddTo adds the problems in the files that each director keeps itself.
func (s *Sharer) AddTo(c *api.Cluster) {
	c.Differences = s.differences()
	add := func(node string, problems []access.Problem) {
		for _, p := range problems {
			c.Access = append(c.Access, api.AccessProblem{Node: node, Problem: p})
		}
	}
	if r := s.Monitor.Report(); r != nil {
		add(c.Node, r.Problems)
	}
	for name, problems := range accessRecord.Alive(s.o.Node, s.outsiders()...) {
		if name != c.Node {
			add(name, problems)
		}
	}
}

// SourceSummaries returns what the other directors announce about reports, with nil for those that announce nothing or are down.
func (s *Sharer) SourceSummaries() map[string]sourcereport.Summary {
	out := make(map[string]sourcereport.Summary)
	for _, name := range s.o.Membership.Directors() {
		out[name] = nil
	}
	maps.Insert(out, sourcereport.Record.Alive(s.o.Node, s.outsiders()...))
	for _, name := range append(s.o.Membership.Leaving(), s.o.Node.Name()) {
		delete(out, name)
	}
	return out
}

// shareSources announces which sources get reports here, and reports those whose programs have stopped or fail.
func (s *Sharer) shareSources(ctx context.Context) error {
	sources := s.o.Specification.Written().Spec.Sources
	schedules := make(map[string]sourcereport.Schedule)
	for i := range sources {
		l, _ := s.o.Specification.SourceLog(ctx, sources[i].Name) // empty if the source has just been removed
		head, _ := l.Head()
		schedules[sources[i].Name], _ = sourcereport.ParseSchedule(head.Content) // an earlier version may have accepted an invalid one
	}
	node := s.o.Node
	summary, problems := s.Sources.Evaluate(s.o.Node.Name(), schedules, s.SourceSummaries(), time.Now())
	if load := s.o.ProbeLoad(); load.Limit > 0 {
		problems = append(problems, problem.ProbeLimit.New(problem.Details{
			Text: fmt.Sprintf("the checks of sources need %d probes per second, and the limit is %d", load.Needed, load.Limit),
			Cause: fmt.Sprintf("%s checks idle real servers at %d times their interval, and the others at %d times", s.o.Node.Name(),
				load.IdleFactor, load.Factor),
			Fix: "use fewer real servers, such as with node_selector for Kubernetes"}))
	}
	return errors.Join(sourcereport.Record.Publish(node, summary), gossip.Report(node, "sources", problems...))
}
