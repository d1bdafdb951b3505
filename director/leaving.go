package director

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/drover-lb/drover/cluster/replica"
	"github.com/drover-lb/drover/internal/gossip"
)

// copyTimeout limits how long a stopping director waits until the others have its changes.
const copyTimeout = 3 * time.Second

// followMembership passes to the election whether this director is joining, leaving or removed.
func (d *Director) followMembership(ctx context.Context) {
	m, self := d.peers.membership(), d.Settings.Name
	why := ""
	if m.excluded(self) {
		why = "it is not a voter; to add it, restart the voters with files that name it; if it was removed, shut it down"
	}
	d.Eligibility.setTracker("membership", why)
	// Both calls only fail when the election has ended.
	_ = d.Election.SetLeaving(ctx, m.leaving(self))
	_ = d.Election.SetClusterExists(ctx, m.existing)
}

// makeWay hands the groups of a director that is being removed to one that runs with the new file. Only that one can change the voters.
func (d *Director) makeWay(ctx context.Context, own *gossip.Conns) {
	m, self := d.peers.membership(), d.Settings.Name
	if !m.unwanted(self) {
		return
	}
	others := d.peers.others()
	maps.DeleteFunc(others, func(name string, x gossip.Director) bool {
		member, _ := d.Node.Member(name)
		syncing := d.Settings.Sync.Enabled && !KnowsConnections(x.Conns, own) && time.Since(member.Since) < maxSyncWait
		return syncing || slices.Contains(m.running[name], self)
	})
	for _, g := range d.Roles.Active() {
		if next := m.successor(g, others, d.Specification); next != "" {
			d.events.add(slog.LevelInfo, "handover", "group %s: handing over to %s, because this director is being removed", g, next)
			_ = d.Election.StepDown(ctx, g, next) // it only fails when the election has ended
		}
	}
}

// successor returns one of the directors in others that stays in the cluster and can take a group now; "" if there is none.
func (m *membership) successor(group string, others map[string]gossip.Director, here *Specification) string {
	for _, name := range slices.Sorted(maps.Keys(others)) {
		x := others[name]
		if _, unfit := x.Unfit[group]; !unfit && !m.leaving(name) && !m.excluded(name) && here.copiedTo(&x) {
			return name
		}
	}
	return ""
}

// preferredSuccessor returns the director to which this one should hand a group; "" if any will do.
func (d *Director) preferredSuccessor(group string) string {
	m := d.peers.membership()
	if !slices.ContainsFunc(m.directors, m.leaving) {
		return ""
	}
	return m.successor(group, d.peers.others(), d.Specification)
}

// copiedTo reports whether a director has every acknowledged change that this one has, also of sources.
func (s *Specification) copiedTo(x *gossip.Director) bool {
	here := s.Source()
	return (hasVersion(x.Spec.Version, here.Acked) || hasVersion(x.Spec.Version, here.Version)) && hasSources(x.Sources, s.sources.versions())
}

// hasVersion reports whether an announced version is at least the wanted one. "" precedes all versions.
func hasVersion(announced, wanted string) bool { return !versionOf(announced).Less(versionOf(wanted)) }

// versionOf parses an announced version; it returns the zero Version if there is none.
func versionOf(text string) replica.Version {
	v, _ := replica.ParseVersion(text) // which is zero after an error
	return v
}

// awaitCopies waits until the other live directors have every acknowledged change, also of sources. One that has just
// returned may still lack some, and this director may never start again.
func (s *Specification) awaitCopies(ctx context.Context) {
	if !s.Replicated() {
		return
	}
	records, stop := s.peers.node.WatchRecords(gossip.DirectorRecord)
	defer stop()
	timeout := time.After(copyTimeout)
	for {
		others := s.peers.others()
		maps.DeleteFunc(others, func(_ string, x gossip.Director) bool { return x.Spec.Error != "" || s.copiedTo(&x) })
		if len(others) == 0 {
			return
		}
		select {
		case <-records:
		case <-ctx.Done():
			return
		case <-timeout:
			s.events.add(slog.LevelWarn, "spec", "stopping although %v lack acknowledged changes: keep this disk until they have them",
				slices.Sorted(maps.Keys(others)))
			return
		}
	}
}
