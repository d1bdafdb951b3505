package siteview

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/verdict"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/controller/pager/events"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/conf/notifyconf"
	"github.com/drover-lb/drover/internal/notify"
	"github.com/drover-lb/drover/internal/phrase"
	"github.com/drover-lb/drover/internal/problem"
)

const (
	// maxExplained is the number of problems that a message lists with their causes.
	maxExplained = 3
	// maxSentence limits one problem in a message, and no further one is added to a list of maxList; both are in bytes.
	maxSentence, maxList = 500, 1200
)

// events returns the messages about c, which leads to the verdict v.
func (c *changes) events(v *admin.Verdict, cluster *api.Cluster) (out []notify.Event) {
	news := slices.Concat(c.begun, c.quiet)
	// A certificate that has expired no longer expires soon, but that is no recovery.
	ended := slices.DeleteFunc(c.ended, func(p problem.Problem) bool {
		return p.Is(problem.CertificateExpires) &&
			slices.ContainsFunc(v.Problems, func(q problem.Problem) bool { return q.Is(problem.CertificateExpired) && q.Subject == p.Subject })
	})
	if certificates := slices.DeleteFunc(slices.Clone(news),
		func(p problem.Problem) bool { return !p.OfCertificate() }); len(certificates) > 0 {
		out = append(out, certificateEvent(certificates, cluster))
		if len(certificates) == len(news) && !c.stateChanged {
			news, c.begun = nil, nil
		}
	}
	if len(news)+len(ended) == 0 && !c.stateChanged {
		return out
	}
	e := notify.Event{Kind: notifyconf.Verdict, State: c.state, Level: levelOf(c.begun), Text: "the site is " + verdict.Text(v)}
	if c.state != v.State {
		e.Text = "the site is " + c.state + " at times"
	}
	if c.stateChanged && !c.planned {
		e.Level = max(e.Level, levels[c.state])
	}
	isCause := func(p problem.Problem) bool { return string(p.Severity) == v.State }
	if c.stateChanged && v.State != admin.Healthy && !slices.ContainsFunc(news, isCause) {
		news = append(news, v.Problems[0])
	}
	if len(news) > 0 {
		e.Text += " (" + listProblems(inOrderOf(v, news), maxExplained) + ")"
	}
	if len(ended) > 0 {
		slices.SortFunc(ended, problem.ByText)
		problem.Sort(ended)
		e.Text += "; resolved: " + listProblems(ended, 0)
	}
	return append(out, e)
}

// certificateEvent has the kinds by which sinks have always selected certificates: health for distributors, and reload for directors.
func certificateEvent(list []problem.Problem, c *api.Cluster) notify.Event {
	slices.SortFunc(list, problem.ByText)
	problem.Sort(list)
	e := notify.Event{Kind: notifyconf.Health, Server: list[0].Node, Level: levelOf(list), Text: listProblems(list, maxExplained)}
	if isDirector(c, e.Server) {
		e.Kind, e.Server = notifyconf.Reload, ""
		if list[0].Is(problem.CertificateExpired) {
			e.Level = slog.LevelError
		}
	}
	return e
}

// levels has the level of the events for each state and severity.
var levels = map[string]slog.Level{admin.Healthy: slog.LevelInfo, admin.Degraded: slog.LevelWarn, admin.Critical: slog.LevelError}

func levelOf(list []problem.Problem) (level slog.Level) {
	for i := range list {
		level = max(level, levels[string(list[i].Severity)])
	}
	return level
}

// inOrderOf returns some problems of a verdict in its order, which has causes first.
func inOrderOf(v *admin.Verdict, some []problem.Problem) []problem.Problem {
	wanted := make(map[problem.Problem]bool, len(some))
	for _, p := range some {
		wanted[p] = true
	}
	return slices.DeleteFunc(slices.Clone(v.Problems), func(p problem.Problem) bool { return !wanted[p] })
}

// listProblems returns as many problems as fit into a message, the first ones with their causes.
func listProblems(list []problem.Problem, explained int) string {
	var b strings.Builder
	for i := range list {
		if b.Len() > maxList {
			return fmt.Sprintf("%sand %d more", &b, len(list)-i)
		}
		text := list[i].Text
		if i < explained {
			text = verdict.Sentence(&list[i])
		}
		b.WriteString(phrase.Line(text, maxSentence) + "; ")
	}
	return strings.TrimSuffix(b.String(), "; ")
}

// memberOf returns a node of the cluster; an empty one if it is unknown.
func memberOf(c *api.Cluster, name string) *api.Member {
	if i := slices.IndexFunc(c.Members, func(m api.Member) bool { return m.Name == name }); i >= 0 {
		return &c.Members[i]
	}
	return new(api.Member)
}

func isDirector(c *api.Cluster, name string) bool {
	return name == c.Node || memberOf(c, name).Role == "director"
}

// hasFault reports whether a director is not eligible because of a failure, which it reports itself.
func hasFault(m *api.Member) bool {
	for _, why := range m.Ineligible {
		if why.Code == gossip.HostFault || why.Code == gossip.FailedToServe {
			return true
		}
	}
	return false
}

// hasOwnEvent reports whether the beginning of a problem needs no message, because the part that has found it sends a warning.
func hasOwnEvent(p *problem.Problem, c *api.Cluster, log *events.Log) bool {
	// These events are not repeated if the same conflict returns.
	recent := func(kind string) bool { return time.Since(log.LastWarning(kind)) < maxVerdictInterval+maxGathering }
	switch {
	case p.Is(problem.ServerDown):
		return log.Warned(p.Service, p.Server)
	case p.Is(problem.Rejected, problem.Storage):
		return isDirector(c, p.Node)
	case p.Is(problem.StandbyUnavailable):
		return hasFault(memberOf(c, p.Node))
	case p.Is(problem.VIPClaimed): // those of real servers are found by echoes, which have no events
		return p.Server == "" && recent(notifyconf.Conflict)
	case p.Is(problem.NameConflict):
		return recent(notifyconf.Gossip)
	case p.Is(problem.Routing):
		return p.Subject != problem.OfTable
	}
	return p.Is(problem.Handover, problem.HookFailed, problem.TrackerFails, problem.CheckUnproven, problem.RouterDown, problem.Access,
		problem.WithoutMajority)
}
