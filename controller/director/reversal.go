package director

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
)

// Reversals returns a warning for each director that would take a group back after a handover.
func (s *Standings) Reversals(h gossip.Handover) (out []string) {
	for _, group := range s.o.Groups {
		var all []standing
		for _, c := range s.candidates(group, "") {
			all = append(all, c.standing)
		}
		if name, why := reverser(all, h.To, s.o.Mode == clusterconf.Priority); name != "" && cmp.Or(h.Group, group) == group {
			out = append(out, fmt.Sprintf("%s will take group %s back, because %s; to prevent that, run on %[1]s: drover maintenance on",
				name, group, why))
		}
	}
	return out
}

// reverser returns the director that would take a group from to, or from the first standby if that is "". With byName, names break ties.
func reverser(all []standing, to string, byName bool) (name, why string) {
	if i := slices.IndexFunc(all, func(s standing) bool { return !s.active }); to == "" && i >= 0 {
		to = all[i].name
	}
	slices.SortFunc(all, standing.compare)
	next := slices.IndexFunc(all, func(s standing) bool { return s.name == to })
	for _, s := range all[:max(next, 0)] {
		switch {
		case s.penalty < all[next].penalty:
			return s.name, "it ranks higher by its optional trackers, health checks or kernel modules"
		case s.preempts && s.priority > all[next].priority:
			return s.name, "it has preempt and a higher priority"
		case s.preempts && byName:
			return s.name, "it has preempt, the same priority and an earlier name"
		}
	}
	return "", ""
}
