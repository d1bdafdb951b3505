package store

import (
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/election"
	"github.com/drover-lb/drover/cluster/lease"
	"github.com/drover-lb/drover/cluster/replica"
	"github.com/drover-lb/drover/controller/director/internal/peers"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
	"github.com/drover-lb/drover/internal/problem"
	"github.com/drover-lb/drover/internal/wakeup"
)

// FollowerOptions are the dependencies of a [Follower].
type FollowerOptions struct {
	Settings *clusterconf.Options
	Node     *cluster.Node
	Peers    *peers.Peers
	Election *lease.Keeper
	Log      *slog.Logger
	Event    func(level slog.Level, format string, args ...any) // must not block

	Group string // whose active director orders changes
	// Role returns the role of this director for Group. changed is closed when it may have changed.
	Role        func() (now election.RoleChange, changed <-chan struct{})
	ActiveEpoch func(group string) uint64 // 0 unless this director is active
	WhyStandby  func(*election.Status) string

	EmptyPools func(*spec.Spec) map[string]string // pools without members, with explanations
	Changed    func()                             // called when there are changes to announce
}

// Follower applies the changes that arrive in a [Store], fetches those that it has missed, and reports its versions to the election.
type Follower struct {
	o     FollowerOptions
	store *Store

	lackingVersion replica.Version     // see resumeOlder; used only by the goroutine of followPeers
	lackingSince   time.Time           // likewise
	peersChanged   chan struct{}       // capacity 1: other directors have announced changes
	peersAcked     chan struct{}       // capacity 1: likewise, for followAcknowledged
	activated      chan struct{}       // capacity 1: this director has started an epoch
	restated       chan election.Event // capacity 1: voters know a restatement that this director lacks
}

// NewFollower returns the follower of a store, which must have only one.
func NewFollower(s *Store, o FollowerOptions) *Follower {
	return &Follower{o: o, store: s, peersChanged: make(chan struct{}, 1), peersAcked: make(chan struct{}, 1),
		activated: make(chan struct{}, 1), restated: make(chan election.Event, 1)}
}

// Activated signals that this director has become active for a group. It does not block.
func (f *Follower) Activated() { wakeup.Signal(f.activated) }

// Restated queues an event of the kind [election.Restated].
func (f *Follower) Restated(e election.Event) {
	select { // the election must not wait for the disk, and it repeats the event
	case f.restated <- e:
	default:
	}
}

// Problems returns the problems of the specification on this director.
func (f *Follower) Problems() (out []problem.Problem) {
	out = f.store.sources.problemsOf(f.store.Written())
	if f.store.Replicated() {
		out = append(out, problem.Remark.Each(f.store.sources.missingCopies()...)...)
		if lost := f.store.rep.Lost(); lost != nil {
			out = append(out, problem.Remark.Newf("%s: %v; its IPVS table stays as it is", f.o.Settings.Name, lost))
		}
	}
	f.store.mu.Lock()
	defer f.store.mu.Unlock()
	if f.store.unfit != "" {
		out = append(out, problem.Remark.New(problem.Details{Text: f.store.unfit}))
	}
	if f.store.seed.serving() {
		out = append(out, problem.Remark.New(problem.Details{Text: f.o.Settings.Name + " serves its VIPs without a lease: " + WhyInherited}))
	}
	if f.store.replacedSeed != "" && f.store.replacedSeedBy == f.store.adopted.Change {
		out = append(out, problem.Remark.New(problem.Details{Text: f.store.replacedSeed}))
	}
	if f.store.outdated != "" {
		out = append(out, problem.Remark.New(problem.Details{Text: f.store.outdated}))
	}
	if f.store.unstored != "" {
		out = append(out, problem.Storage.New(problem.Details{Node: f.o.Settings.Name, Text: CannotStore(f.o.Settings.Name, f.store.unstored)}))
	}
	lacking := f.o.EmptyPools(&f.store.inForce.Spec)
	for _, pool := range slices.Sorted(maps.Keys(lacking)) {
		out = append(out, problem.Remark.New(problem.Details{Text: lacking[pool]}))
	}
	return out
}
