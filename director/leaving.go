package director

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/drover-lb/drover/cluster/settings"
	"github.com/drover-lb/drover/internal/gossip"
)

// followMembership passes to the election whether this director is joining, leaving or removed.
func (d *Director) followMembership(ctx context.Context) {
	m, self := d.peers.Membership(), d.Settings.Name
	why := ""
	if m.Excluded(self) {
		why = "it is not a voter; to add it, restart the voters with files that name it; if it was removed, shut it down"
	}
	d.Eligibility.setTracker("membership", why)
	// Both calls only fail when the election has ended.
	_ = d.Election.SetLeaving(ctx, m.Leaving(self))
	_ = d.Election.SetClusterExists(ctx, m.Existing)
}

// makeWay hands the groups of a director that is being removed to one that runs with the new file. Only that one can change the voters.
func (d *Director) makeWay(ctx context.Context, own *gossip.Conns) {
	m, self := d.peers.Membership(), d.Settings.Name
	if !m.Unwanted(self) {
		return
	}
	others := d.peers.Others()
	maps.DeleteFunc(others, func(name string, x gossip.Director) bool {
		member, _ := d.Node.Member(name)
		syncing := d.Settings.Sync.Enabled && !KnowsConnections(x.Conns, own) && time.Since(member.Since) < maxSyncWait
		return syncing || slices.Contains(m.Running[name], self)
	})
	for _, g := range d.Roles.Active() {
		if next := m.Successor(g, others, d.follower.CopiedTo); next != "" {
			d.events.add(slog.LevelInfo, "handover", "group %s: handing over to %s, because this director is being removed", g, next)
			_ = d.Election.StepDown(ctx, g, next) // it only fails when the election has ended
		}
	}
}

// preferredSuccessor returns the director to which this one should hand a group; "" if any will do. In mode priority, no majority would
// keep two of them from taking it. With leases, the election could offer it to a director that is no longer waiting.
func (d *Director) preferredSuccessor(group string) string {
	m, others := d.peers.Membership(), d.peers.Others()
	staying := ""
	if slices.ContainsFunc(m.Directors, m.Leaving) {
		staying = m.Successor(group, others, d.follower.CopiedTo)
	}
	maps.DeleteFunc(others, func(_ string, x gossip.Director) bool { _, unfit := x.Unfit[group]; return unfit })
	if staying != "" || d.Settings.Mode != settings.Priority && len(others) >= len(m.Directors)-1 {
		return staying
	}
	var best standing
	trackers := d.peers.Trackers()
	for name := range others {
		t := trackers[name]
		s := standing{name: name, penalty: t.Penalty(group), priority: cmp.Or(t.Priority, settings.DefaultPriority)}
		if best.name == "" || s.compare(best) < 0 {
			best = s
		}
	}
	return best.name
}
