package services

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/spec/edit"
	"github.com/drover-lb/drover/internal/admin"
)

// FindGroup returns the group of a leased VIP, which may be written with a port; nil if text is no such VIP.
func FindGroup(c *api.Cluster, text string) (group *api.Group, vip string) {
	a := edit.ParseServer(text).Addr
	i := slices.IndexFunc(c.Groups, func(g api.Group) bool { return a.IsValid() && slices.Contains(g.VIPs, a.String()) })
	if i < 0 {
		return nil, ""
	}
	return &c.Groups[i], a.String()
}

// WhyActive returns why the active director of a group holds its VIPs: how it was chosen, and then the trackers that pass on it.
func WhyActive(c *api.Cluster, g *api.Group) []string {
	why := []string{"has the lease from a majority of the voters"}
	if g.Alone {
		why[0] = "serves without a majority of the voters"
	}
	switch c.Mode {
	case api.Standalone:
		why[0] = "is a standalone director"
	case "priority":
		why[0] = "is active in mode priority, without a lease"
	}
	for _, t := range c.Trackers {
		if t.Director == g.Active && t.State == "passing" && (t.Groups == nil || slices.Contains(t.Groups, g.Name)) {
			why = append(why, "tracker "+t.Name+" passes")
		}
	}
	return why
}

// ExplainVIP describes which director holds a VIP of the group g, and why the others do not.
func ExplainVIP(c *api.Cluster, g *api.Group, vip string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "VIP %s (group %s) is held by %s", vip, g.Name, cmp.Or(g.Active, "no director"))
	if g.Active == "" {
		b.WriteString(": " + g.WhyStandby(c.Node))
	} else {
		b.WriteString(", which " + strings.Join(WhyActive(c, g), "; "))
	}
	b.WriteString("\n")
	for i := range c.Members {
		switch m := &c.Members[i]; {
		case m.Role != "director" || m.Name == g.Active:
		case m.State != "alive":
			fmt.Fprintf(&b, "  - %s cannot take over, because %s\n", m.Name, m.Absence())
		case m.Ineligible[g.Name].Text != "":
			fmt.Fprintf(&b, "  - %s\n", m.Ineligibility(g.Name).Sentence(m.Name))
		case m.Name == c.Node && !g.Eligible && g.Reason != "":
			fmt.Fprintf(&b, "  - %s\n", g.Ineligibility().Sentence(m.Name))
		case slices.ContainsFunc(c.Trackers, func(t admin.Tracker) bool { return t.Director == m.Name && t.Fails(g.Name) }):
			fmt.Fprintf(&b, "  - %s is on standby with a failing tracker, and only takes over if no other director is better\n", m.Name)
		default:
			fmt.Fprintf(&b, "  - %s is on standby, and could take over\n", m.Name)
		}
	}
	for i := range c.Trackers {
		if t := &c.Trackers[i]; t.Fails(g.Name) {
			fmt.Fprintf(&b, "  - %s\n", t)
		}
	}
	return b.String()
}
