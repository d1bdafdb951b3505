package plannedwork

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/internal/phrase"
	"github.com/drover-lb/drover/internal/problem"
	"github.com/drover-lb/drover/internal/quoting"
)

const (
	// MaxWithoutRedundancy is how long drains or a maintenance may leave a service without redundancy.
	MaxWithoutRedundancy = time.Hour
	// maxCommands limits the commands in a fix.
	maxCommands = 5
)

// Overdue returns what to report about a planned problem if it lasts for [MaxWithoutRedundancy]; false if it may last forever, or has
// another limit.
func (w *Work) Overdue(p *problem.Problem) (problem.Problem, bool) {
	out := *p
	switch {
	case p.Is(problem.NoRedundancy):
		commands := w.undoDrains(p)
		out.Cause = "drains have left it without redundancy for an hour"
		out.Fix = cmp.Or(strings.Join(commands[:min(len(commands), maxCommands)], "; "), p.Fix)
		return out, true
	case p.Is(problem.StandbyUnavailable) && w.inMaintenance(p.Node):
		out.Cause, out.Fix = "it is in maintenance, and there has been no standby for an hour", "run drover maintenance off on "+p.Node
		return out, slices.ContainsFunc(w.Cluster.Groups, func(g api.Group) bool { return !w.hasStandby(&g) })
	}
	return out, false
}

// undoDrains returns the commands that return the drained real servers of a service or a pool.
func (w *Work) undoDrains(p *problem.Problem) []string {
	commands := make(map[string]bool)
	for _, s := range w.Servers {
		if command := s.Undo[p.Service]; command != "" {
			commands[command] = true
		}
	}
	for i := range w.Cluster.Members {
		m := &w.Cluster.Members[i]
		if p.Pool == "" || m.Distributor == nil || m.State != cluster.Alive.String() {
			continue
		}
		for key, state := range m.Distributor.Out {
			if name, ok := strings.CutPrefix(key, p.Pool+"/"); ok && state == "off" {
				commands["drover server undrain "+quoting.Shell(name)] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(commands))
}

// hasStandby reports whether a director other than the active one could take a group.
func (w *Work) hasStandby(g *api.Group) bool {
	return slices.ContainsFunc(w.Cluster.Members, func(m api.Member) bool {
		isStandby := m.Role == cluster.Director.String() && m.State == cluster.Alive.String() && m.Name != g.Active
		return isStandby && !w.inMaintenance(m.Name) && m.Ineligibility(g.Name).Text == ""
	})
}

// Restarts returns a problem for each node whose daemon keeps restarting.
func (s *Stops) Restarts(now time.Time) (out []problem.Problem) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for name, h := range s.nodes {
		if !h.keepsRestarting(now) {
			continue
		}
		out = append(out, problem.DaemonFault.New(problem.Details{Node: name, Subject: problem.ByRestarts, Text: name + " keeps restarting",
			Cause: "it has started " + phrase.Plural(maxStarts, "time") + " within 10 minutes",
			Fix:   "find the reason with journalctl -u 'drover-*' on " + name}))
	}
	slices.SortFunc(out, problem.ByText)
	return out
}
