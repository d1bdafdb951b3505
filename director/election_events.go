package director

import (
	"log/slog"
	"time"

	"github.com/drover-lb/drover/cluster/election"
	"github.com/drover-lb/drover/cluster/settings"
	"github.com/drover-lb/drover/internal/wakeup"
)

// stalled handles that this process was not scheduled in time. It reports that at most once a minute, because overloaded machines usually
// stay overloaded for a while.
func (d *Director) stalled(by time.Duration) {
	if d.Settings.Standalone {
		return // without a lease, there is nothing to lose
	}
	if d.Settings.Mode == settings.Priority && by > d.Settings.Lease/2 { // another director may have taken over meanwhile
		d.recall.Interrupted()
	}
	d.mu.Lock()
	due := time.Since(d.lateReported) >= time.Minute
	if due {
		d.lateReported = time.Now()
	}
	d.mu.Unlock()
	if due {
		d.events.add(slog.LevelWarn, "late", "this process was not scheduled for %s: it was stopped, or the CPU is overloaded", by.Round(time.Millisecond))
	}
}

// electionEvent converts events of the election to events for operators.
func (d *Director) electionEvent(e election.Event) {
	switch e.Kind {
	case election.ConfigMismatch:
		d.mu.Lock()
		d.mismatched[e.Peer] = time.Now()
		d.mu.Unlock()
		d.events.add(slog.LevelError, "election", "%s has different voters, groups, mode or lease in its file, so votes between it and this director are ignored", e.Peer)
	case election.MismatchFixed:
		d.mu.Lock()
		delete(d.mismatched, e.Peer)
		d.mu.Unlock()
	case election.ForeignCluster:
		d.events.add(slog.LevelError, "election", "%s", foreignWarning(e.Peer))
	case election.TooManyPeers:
		d.events.add(slog.LevelError, "election", "%s is rejected: too many candidates", e.Peer)
	case election.VersionRefused:
		d.events.add(slog.LevelWarn, "election", "%s rejects this director: its specification is older than the acknowledged version %v", e.Peer, e.Version)
		wakeup.Signal(d.unannounced)
	case election.Restated:
		select { // the election must not wait for the disk, and it repeats the event
		case d.Specification.restated <- e:
		default:
		}
	case election.HandOverAsked:
		d.events.add(slog.LevelInfo, "election", "%s requests group %s", e.Peer, e.Group)
	case election.Contested:
		d.recall.Interrupted() // neighbours may send to this director before its next announcement is due
		d.vips.contested(e)
	case election.VotersChanged:
		d.events.add(slog.LevelInfo, "election", "group %s: voters are now %s", e.Group, e.Why)
	case election.LeaseChanged:
		d.leaseChanged(e)
	}
}

// leaseChanged reports that the leases have become much longer, or are back at the configured duration.
func (d *Director) leaseChanged(e election.Event) {
	if e.Why == "" {
		d.events.add(slog.LevelInfo, "late", "lease back at the configured %s", e.Lease)
		return
	}
	d.events.add(slog.LevelWarn, "late", "lease extended to %s instead of %s, so a failover takes longer: %s",
		e.Lease.Round(time.Millisecond), d.Settings.Lease, e.Why)
}
