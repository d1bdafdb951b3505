package split

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/election"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/controller/director/internal/peers"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
	"github.com/drover-lb/drover/internal/wakeup"
)

// claimQuiet is how long after its last announcement a rival counts as gone, if nothing else shows it. It repeats them every 5 s.
const claimQuiet = 6 * time.Second

// TrackerOptions are the dependencies of a [Tracker].
type TrackerOptions struct {
	Settings *clusterconf.Options
	Node     *cluster.Node
	Peers    *peers.Peers
	Memory   *Memory
	Announce func(group string) // the VIPs of a group; must not block
	Changed  func()             // a result of [Tracker.Splits] has changed
	Log      *slog.Logger
}

// Tracker counts the splits that this director has won. It learns of a rival from the election or by ARP, or afterwards from the rival's
// own record. The failure or restart of a node is no such evidence.
type Tracker struct {
	o    TrackerOptions
	wake chan struct{}           // capacity 1
	seen map[[2]string]time.Time // the last [gossip.Unleased].At that was evaluated, by director and group; used only by Run

	mu     sync.Mutex         // guards groups
	groups map[string]*tenure // for which this director is active
}

// tenure is the state of a group while this director is active. Zero times are unset.
type tenure struct {
	asserted time.Time // when the role began, or the last split ended
	splits   uint64

	rivalUntil time.Time // when a rival counts as gone, unless it sends another message or answers another probe
	claimUntil time.Time // the same for its announcements, while rivalUntil is unset
	holdUntil  time.Time // until then, role hooks wait for the end of the split that has caused a new epoch
}

// NewTracker returns a Tracker.
func NewTracker(o TrackerOptions) *Tracker {
	return &Tracker{o: o, wake: make(chan struct{}, 1), seen: make(map[[2]string]time.Time), groups: make(map[string]*tenure)}
}

// quiet returns a time that exceeds the intervals of adverts and probes.
func (t *Tracker) quiet() time.Duration { return probeInterval + 2*probeWindow + t.o.Settings.Lease/2 }

// SetRole records a role that the election has decided. It does not block.
func (t *Tracker) SetRole(r election.RoleChange) {
	now, priority := time.Now(), t.o.Settings.Mode == clusterconf.Priority
	t.mu.Lock()
	defer t.mu.Unlock()
	switch x := t.groups[r.Group]; {
	case r.Role != election.Active:
		delete(t.groups, r.Group)
	case x == nil:
		t.groups[r.Group] = &tenure{asserted: now}
	case priority:
		x.holdUntil = now.Add(2 * t.quiet())
	case !r.Alone: // the lease has a new epoch, for which role hooks run anyway
		*x = tenure{asserted: now, splits: x.splits}
	}
	if r.Role == election.Active && (priority || r.Alone) {
		t.o.Memory.update(func(f *facts) { f.Unleased[r.Group] = gossip.Unleased{At: now, Active: true} })
	} else if r.Role == election.Active {
		t.o.Memory.update(func(f *facts) { delete(f.Unleased, r.Group) })
	}
	wakeup.Signal(t.wake)
}

// Contested records that another director is active for a group, or has just been. It does not block.
func (t *Tracker) Contested(group string) {
	t.change(group, func(x *tenure) { x.rivalUntil = time.Now().Add(t.quiet()) })
}

// Claimed records that another director has announced a VIP of a group. It does not block.
func (t *Tracker) Claimed(group string) {
	t.change(group, func(x *tenure) { x.claimUntil = time.Now().Add(claimQuiet) })
}

// change calls f if this director is active for a group.
func (t *Tracker) change(group string, f func(*tenure)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if x := t.groups[group]; x != nil {
		f(x)
		wakeup.Signal(t.wake)
	}
}

// Splits returns how many splits have ended since this director became active for a group. ending means that one is about to end, so
// that a role hook would run twice if it ran now.
func (t *Tracker) Splits(group string) (n uint64, ending bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if x := t.groups[group]; x != nil {
		return x.splits, !x.holdUntil.IsZero()
	}
	return 0, false
}

// Run exchanges records with the other directors, and ends splits, until ctx ends.
func (t *Tracker) Run(ctx context.Context) {
	records, stop := t.o.Node.WatchRecords(gossip.ActivityRecord.Key(), gossip.DirectorRecord.Key())
	defer stop()
	members, stopMembers := t.o.Node.WatchMembers()
	defer stopMembers()
	for {
		t.publish()
		t.readRecords()
		var again <-chan time.Time
		if t.endSplits(time.Now()) {
			again = time.After(probeInterval / 2)
		}
		select {
		case <-ctx.Done():
			return
		case <-records:
		case <-members:
		case <-t.wake:
		case <-again:
		}
	}
}

// publish records the roles that have ended, and announces the activity of this director.
func (t *Tracker) publish() {
	partitioned := len(t.o.Peers.Live()) < len(t.o.Peers.All())
	t.mu.Lock()
	for group, u := range t.o.Memory.snapshot().Unleased {
		if u.Active && t.groups[group] == nil {
			if partitioned {
				u.At = time.Now()
			}
			t.o.Memory.update(func(f *facts) { f.Unleased[group] = gossip.Unleased{At: u.At} })
		}
	}
	t.mu.Unlock()
	own := gossip.Activity{Priority: t.o.Settings.Priority, Unleased: t.o.Memory.snapshot().Unleased}
	if err := gossip.ActivityRecord.Publish(t.o.Node, own); err != nil {
		t.o.Log.Warn("failed to announce when this director was active", "error", err)
	}
}

// readRecords finds the directors that were active after this one, and are no longer. If the clocks of two hosts differ, a hook may run
// once too often, or miss a rival that followed within that difference.
func (t *Tracker) readRecords() {
	others, priorities := t.o.Peers.All(), make(map[string]uint8)
	for r, a := range gossip.ActivityRecord.All(t.o.Node) {
		priorities[r.Node] = a.Priority
		for group, u := range a.Unleased {
			key := [2]string{r.Node, group}
			if !slices.Contains(others, r.Node) || u.Active && r.State == cluster.Alive || u.At.Equal(t.seen[key]) {
				continue
			}
			t.seen[key] = u.At
			t.change(group, func(x *tenure) {
				if u.At.After(x.asserted) {
					x.rivalUntil = time.Now().Add(t.quiet())
				}
			})
		}
	}
	if t.o.Settings.Mode != clusterconf.Priority {
		others = nil
	}
	t.rememberPeers(others, priorities)
}

func (t *Tracker) rememberPeers(others []string, priorities map[string]uint8) {
	alive := t.o.Peers.Others()
	t.o.Memory.update(func(f *facts) {
		for name, d := range alive {
			f.Peers[name] = peer{MACs: d.MACs, Priority: priorities[name], Announces: f.Peers[name].Announces}
		}
		maps.DeleteFunc(f.Peers, func(name string, _ peer) bool { return !slices.Contains(others, name) })
	})
}

// endSplits ends the splits whose rivals have gone, and reports whether it must be called again.
func (t *Tracker) endSplits(now time.Time) (open bool) {
	var ended []string
	changed := false
	t.mu.Lock()
	for group, x := range t.groups {
		end := cmp.Or(x.rivalUntil, x.claimUntil)
		switch {
		case !end.IsZero() && now.After(end):
			*x, ended, changed = tenure{asserted: now, splits: x.splits + 1}, append(ended, group), true
		case !x.holdUntil.IsZero() && now.After(x.holdUntil):
			x.holdUntil, x.asserted, changed = time.Time{}, now, true
		}
		open = open || !end.IsZero() || !x.holdUntil.IsZero()
	}
	t.mu.Unlock()
	for _, group := range ended {
		t.o.Announce(group)
	}
	if changed {
		t.o.Changed()
	}
	return open
}
