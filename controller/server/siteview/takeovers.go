package siteview

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/election"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
	"github.com/drover-lb/drover/internal/conf/notifyconf"
	"github.com/drover-lb/drover/internal/notify"
	"github.com/drover-lb/drover/internal/problem"
)

// announcementTime is how long a director may take to announce that it has handed a group over.
const announcementTime = 1500 * time.Millisecond

// failoverMemory is how long a takeover counts as a problem, so that it outlasts the gathering of its incident.
const failoverMemory = maxGathering + 3*verdictInterval

// takeovers finds the groups that this director has taken from one that failed.
type takeovers struct {
	planned func(group string) bool // see [election.RoleChange]
	holders map[string]string       // by group: the last active director
	pending bool                    // a takeover is too recent to be evaluated
	recent  []problem.Problem       // the unplanned takeovers, as problems of the previous directors
}

// events returns one warning for the unplanned takeovers since the last call. It lists the open problems, because the queued notifications
// of the previous director may be lost.
func (t *takeovers) events(c *api.Cluster, v *admin.Verdict, now time.Time) []notify.Event {
	e := notify.Event{Kind: notifyconf.Role, Level: slog.LevelWarn, State: election.Active.String()}
	var taken []string
	t.pending = false
	for i := range c.Groups {
		g := &c.Groups[i]
		switch previous := t.holders[g.Name]; {
		case g.Active == "":
			continue
		case g.Active != c.Node, previous == "", previous == c.Node:
		case now.Sub(g.Since) < announcementTime:
			t.pending = true
			continue
		case !t.planned(g.Name) && hasFailed(memberOf(c, previous), g, c.Mode):
			e.Group, taken = g.Name, append(taken, fmt.Sprintf("group %s from %s", g.Name, previous))
			t.recent = append(t.recent, failoverProblem(previous, c.Node, now))
		}
		t.holders[g.Name] = g.Active
	}
	if len(taken) == 0 {
		return nil
	}
	e.Text = "failover: " + c.Node + " has taken over " + strings.Join(taken, ", ")
	open := slices.DeleteFunc(slices.Clone(v.Problems), func(p problem.Problem) bool {
		return p.Severity == problem.Notice || p.Is(problem.Handover)
	})
	if len(open) > 0 {
		e.Text += "; open problems: " + listProblems(open, maxExplained)
	}
	return []notify.Event{e}
}

// failoverProblem describes a takeover for its incident. The previous director may be back already.
func failoverProblem(from, to string, now time.Time) problem.Problem {
	return problem.StandbyUnavailable.New(problem.Details{Node: from, Subject: problem.ByFailover, Since: now,
		Text: "failover: " + to + " has taken over from " + from, Fix: "find the reason with journalctl -u drover-director on " + from})
}

// problems returns the takeovers of the last failoverMemory.
func (t *takeovers) problems(now time.Time) []problem.Problem {
	t.recent = slices.DeleteFunc(t.recent, func(p problem.Problem) bool { return now.Sub(p.Since) > failoverMemory })
	return t.recent
}

// hasFailed reports whether a director has lost a group against its will. In priority mode, the election calls no takeover planned.
func hasFailed(m *api.Member, g *api.Group, mode string) bool {
	if m.State == cluster.Left.String() || m.Ineligibility(g.Name).Code == gossip.InMaintenance {
		return false
	}
	return mode != string(clusterconf.Priority) || m.State != cluster.Alive.String() || len(g.Rivals) > 0 || hasFault(m)
}
