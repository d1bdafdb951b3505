package store

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/cluster/replica"
)

// copyTimeout limits how long a stopping director waits until the others have its changes.
const copyTimeout = 3 * time.Second

// CopiedTo reports whether a director has every acknowledged change that this one has, also of sources.
func (s *Store) CopiedTo(x *gossip.Director) bool {
	here := s.Source()
	return (hasVersion(x.Spec.Version, here.Acked) || hasVersion(x.Spec.Version, here.Version)) &&
		hasSources(x.Sources, s.sources.Versions())
}

// hasVersion reports whether an announced version is at least the wanted one. "" precedes all versions.
func hasVersion(announced, wanted string) bool { return !VersionOf(announced).Less(VersionOf(wanted)) }

// VersionOf parses an announced version; it returns the zero Version if there is none.
func VersionOf(text string) replica.Version {
	v, _ := replica.ParseVersion(text) // which is zero after an error
	return v
}

// AwaitCopies waits until the other live directors have every acknowledged change, also of sources. One that has just
// returned may still lack some, and this director may never start again.
func (f *Follower) AwaitCopies(ctx context.Context) {
	if !f.store.Replicated() {
		return
	}
	records, stop := f.o.Node.WatchRecords(gossip.DirectorRecord.Key())
	defer stop()
	timeout := time.After(copyTimeout)
	for {
		others := f.o.Peers.Others()
		maps.DeleteFunc(others, func(_ string, x gossip.Director) bool { return x.Spec.Error != "" || f.store.CopiedTo(&x) })
		if len(others) == 0 {
			return
		}
		select {
		case <-records:
		case <-ctx.Done():
			return
		case <-timeout:
			f.o.Event(slog.LevelWarn, "stopping although %v lack acknowledged changes: keep this disk until they have them",
				slices.Sorted(maps.Keys(others)))
			return
		}
	}
}
