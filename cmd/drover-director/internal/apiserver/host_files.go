package apiserver

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/drover-lb/drover/cmd/internal/api"
	"github.com/drover-lb/drover/internal/access"
	"github.com/drover-lb/drover/internal/gossip"
	"github.com/drover-lb/drover/notify/sink"
)

// accessRecord has the problems in the files of a director's API.
const accessRecord gossip.Record[[]access.Problem] = "access"

// Monitor returns the audit trail of the API, and the state of its files.
func (s *Server) Monitor() *access.Monitor { return s.monitor }

// accessProblem adds an event for a new problem in the files of the API.
func (s *Server) accessProblem(p access.Problem) {
	level := slog.LevelError
	if p.Notice {
		level = slog.LevelWarn
	}
	s.AddEvent(level, sink.Reload, p.Text)
}

// ShareHostFiles publishes the state of the files that this director keeps itself and of the programs of its sources, and compares
// them with the others, until ctx ends.
func (s *Server) ShareHostFiles(ctx context.Context) {
	for failed := false; ; {
		var problems []access.Problem
		r := s.monitor.Report()
		if r != nil {
			problems = r.Problems
		}
		node, digests := s.director.Node, s.sourceReports.Digests(time.Now())
		maps.Copy(digests, s.digests(r))
		err := errors.Join(gossip.DigestsRecord.Publish(node, digests), accessRecord.Publish(node, problems),
			s.shareSources(ctx))
		if err != nil && !failed {
			s.log.Warn("failed to announce the state of this director's files", "error", err)
		}
		failed = err != nil
		s.differences()
		select {
		case <-time.After(access.ReloadInterval):
		case <-ctx.Done():
			return
		}
	}
}

// digests returns everything that must be equal on all directors, but is not replicated. r is nil without a TLS listener.
func (s *Server) digests(r *access.Report) gossip.Digests {
	const subjectAPI = "http: tls"
	switch {
	case r != nil:
		return gossip.Digests{
			subjectAPI:  {Sum: "on", Origin: "API enabled", Optional: true},
			"users":     {Sum: r.UsersDigest, Origin: r.Users},
			"client_ca": {Sum: r.ClientCADigest, Origin: cmp.Or(r.ClientCA, "not set")},
		}
	case s.ownFile().HTTP.TLS == nil:
		return gossip.Digests{subjectAPI: {Sum: "off", Origin: "no API", Optional: true}}
	}
	return nil // the files have not been read yet
}

func (s *Server) differences() []api.Difference {
	return s.comparer.Compare(gossip.DigestsRecord.Alive(s.director.Node, s.outsiders()...), time.Now())
}

// outsiders returns the directors that are leaving, or belong to another cluster.
func (s *Server) outsiders() []string {
	return slices.Concat(s.director.Foreign(), s.director.Leaving())
}

// addHostFiles adds the problems in the files that each director keeps itself.
func (s *Server) addHostFiles(c *api.Cluster) {
	c.Differences = s.differences()
	add := func(node string, problems []access.Problem) {
		for _, p := range problems {
			c.Access = append(c.Access, api.AccessProblem{Node: node, Text: p.Text, Notice: p.Notice})
		}
	}
	if r := s.monitor.Report(); r != nil {
		add(c.Node, r.Problems)
	}
	for name, problems := range accessRecord.Alive(s.director.Node, s.outsiders()...) {
		if name != c.Node {
			add(name, problems)
		}
	}
}
