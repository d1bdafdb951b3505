package verdict

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/internal/problem"
)

// checkAlone reports a group that the reporting director serves without a majority, or may serve so for a limited time.
func (s *Site) checkAlone(r *report, g *api.Group) {
	node, limit := s.Cluster.Node, "without_majority: keep"
	if !g.Keeps {
		limit = fmt.Sprintf("drover promote --alone, %s left", time.Duration(g.AloneLeft)*time.Second)
	}
	switch {
	case g.Alone:
		p := problem.Details{Node: node,
			Text: fmt.Sprintf("%s serves group %s without a majority (%s), and accepts no changes", node, g.Name, limit),
			Fix:  s.reconnectAdvice(g)}
		if g.Outdated {
			p.Cause, p.Fix = "it lacks the newest version of the specification", "start a director that has it"
		}
		r.add(problem.WithoutMajority, p)
	case g.AloneLeft > 0:
		r.add(problem.Remark, problem.Details{Node: node,
			Text: fmt.Sprintf("%s would keep group %s without a majority (%s)", node, g.Name, limit)})
	}
}

// reconnectAdvice names the voters of a group that do not respond, with their ports; "" if all do.
func (s *Site) reconnectAdvice(g *api.Group) string {
	var silent []string
	for _, v := range g.Votes {
		if m := s.member(v.Voter); m != nil && v.Voter != s.Cluster.Node && (v.Code == api.VoteSilent || m.State != alive) {
			silent = append(silent, m.Name+" ("+m.Address+")")
		}
	}
	if len(silent) == 0 {
		return ""
	}
	return "restore " + strings.Join(silent, ", ") + ", and check that TCP and UDP reach the port"
}

// withEmergencyAdvice extends the fix for a lost majority if that has left a group without a director.
func (s *Site) withEmergencyAdvice(fix string) string {
	i := slices.IndexFunc(s.Cluster.Groups, func(g api.Group) bool { return g.Active == "" })
	if i < 0 {
		return fix
	}
	return cmp.Or(s.reconnectAdvice(&s.Cluster.Groups[i]), fix) + "; to serve without a majority, run: drover promote --alone --for 1h"
}
