package api

import "github.com/drover-lb/drover/cluster/gossip"

// Ineligibility returns why the reporting director cannot be active for the group; the text is empty if it can.
func (g *Group) Ineligibility() gossip.Ineligibility {
	return gossip.Ineligibility{Code: gossip.Code(g.Code), Text: g.Reason}
}

// WhyStandby returns why the reporting director, whose name is node, is not active for the group.
func (g *Group) WhyStandby(node string) string {
	if g.Reason != "" {
		return g.Ineligibility().Sentence(node)
	}
	return g.Why
}

// Ineligibility returns why a director cannot be active for a group; the text is empty if it can.
func (m *Member) Ineligibility(group string) gossip.Ineligibility {
	return m.Ineligible[group]
}

// Absence describes why a node is not alive.
func (m *Member) Absence() string {
	switch m.State {
	case "left":
		return "it was stopped"
	case "failed":
		return "it is unreachable"
	}
	return "it has never been seen"
}
