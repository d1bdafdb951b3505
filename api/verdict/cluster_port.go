package verdict

import (
	"slices"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/internal/problem"
)

// portAdvice returns the fix for a director whose messages do not arrive.
func portAdvice(m *api.Member) string {
	return "check that TCP and UDP pass between the directors on the cluster port (" + m.Address + ")"
}

// checkBlocked adds a problem for an active director that is only visible by ARP, and reports whether m is one.
func (s *Site) checkBlocked(r *report, m *api.Member) bool {
	if !slices.ContainsFunc(s.Cluster.Groups, func(g api.Group) bool { return g.Blocked && g.Active == m.Name }) {
		return false
	}
	r.add(problem.PortBlocked, problem.Details{Node: m.Name, Text: m.Name + " answers for its VIPs, but not on the cluster port",
		Fix: portAdvice(m)})
	return true
}

// claimAdvice returns the fix for another host's claim to a VIP.
func (s *Site) claimAdvice(c *api.Claim) string {
	m := s.member(c.Director)
	if m == nil {
		return "remove the address from that host"
	}
	if m.State != alive {
		return portAdvice(m)
	}
	return "after a split brain, this warning ends by itself; if it persists, remove the address from that host"
}
