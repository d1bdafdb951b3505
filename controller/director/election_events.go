package director

import (
	"context"
	"log/slog"
	"maps"
	"sync"
	"time"

	"github.com/drover-lb/drover/cluster/election"
	"github.com/drover-lb/drover/cluster/lease"
	"github.com/drover-lb/drover/controller/director/internal/peers"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
)

// electionEvents passes the events of the election to operators, and to the parts that they concern.
type electionEvents struct {
	o           *clusterconf.Options
	events      events
	interrupted func() // called when another director may have been active, too
	changed     func() // called when there are changes to announce

	election *lease.Keeper

	restated, contested func(election.Event) // called with the events of these kinds

	mu           sync.Mutex           // guards what follows
	mismatched   map[string]time.Time // nodes whose files differ in keys that must be the same on all nodes, and when that was noticed
	lateReported time.Time
}

// mismatches returns the nodes whose files differ from that of this director, and when that was noticed.
func (x *electionEvents) mismatches() map[string]time.Time {
	x.mu.Lock()
	defer x.mu.Unlock()
	return maps.Clone(x.mismatched)
}

// stalled handles that this process was not scheduled in time. It reports that at most once a minute, because overloaded machines usually
// stay overloaded for a while.
func (x *electionEvents) stalled(by time.Duration) {
	if x.o.Standalone {
		return // without a lease, there is nothing to lose
	}
	if x.o.Mode == clusterconf.Priority && by > x.o.Lease/2 { // another director may have taken over meanwhile
		x.interrupted()
	}
	x.mu.Lock()
	due := time.Since(x.lateReported) >= time.Minute
	if due {
		x.lateReported = time.Now()
	}
	x.mu.Unlock()
	if due {
		x.events.add(slog.LevelInfo, "late", "this process was not scheduled for %s: it was stopped, or the CPU is overloaded",
			by.Round(time.Millisecond))
	}
}

// handle converts events of the election to events for operators.
func (x *electionEvents) handle(e election.Event) {
	switch e.Kind {
	case election.ConfigMismatch:
		x.mu.Lock()
		x.mismatched[e.Peer] = time.Now()
		x.mu.Unlock()
		x.events.add(slog.LevelError, "election", "%s has different voters, groups, mode or lease in its file, "+
			"so votes between it and this director are ignored", e.Peer)
	case election.MismatchFixed:
		x.mu.Lock()
		delete(x.mismatched, e.Peer)
		x.mu.Unlock()
	case election.ForeignCluster:
		x.events.add(slog.LevelError, "election", "%s", peers.ForeignWarning(e.Peer))
	case election.TooManyPeers:
		x.events.add(slog.LevelError, "election", "%s is rejected: too many candidates", e.Peer)
	case election.VersionRefused:
		x.versionRefused(e)
		x.changed()
	case election.Restated:
		x.restated(e)
	case election.HandOverAsked:
		x.events.add(slog.LevelInfo, "election", "%s requests group %s", e.Peer, e.Group)
	case election.Contested:
		x.interrupted() // neighbours may send to this director before its next announcement is due
		x.contested(e)
	case election.VotersChanged:
		x.events.add(slog.LevelInfo, "election", "group %s: voters are now %s", e.Group, e.Why)
	case election.LeaseChanged:
		x.leaseChanged(e)
	}
}

// catchUpTime is how long a director that has been away may take to fetch the newest specification.
const catchUpTime = 10 * time.Second

// versionRefused reports that a voter rejects this director. That only becomes a warning if the director does not catch up.
func (x *electionEvents) versionRefused(e election.Event) {
	const format = "%s rejects this director: its specification is older than the acknowledged version %v"
	x.events.add(slog.LevelInfo, "election", format, e.Peer, e.Version)
	time.AfterFunc(catchUpTime, func() {
		if st, err := x.election.Status(context.Background(), e.Group); err == nil && st.Outdated {
			x.events.add(slog.LevelWarn, "election", format, e.Peer, e.Version)
		}
	})
}

// leaseChanged reports that the leases have become much longer, or are back at the configured duration.
func (x *electionEvents) leaseChanged(e election.Event) {
	if e.Why == "" {
		x.events.add(slog.LevelInfo, "late", "lease back at the configured %s", e.Lease)
		return
	}
	x.events.add(slog.LevelInfo, "late", "lease extended to %s instead of %s, so a failover takes longer: %s",
		e.Lease.Round(time.Millisecond), e.Base, e.Why)
}
