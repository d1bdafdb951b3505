package director

import (
	"context"
	"net/netip"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/arp"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/cluster/replica"
	"github.com/drover-lb/drover/controller/director/internal/changes"
	"github.com/drover-lb/drover/controller/director/internal/store"
	"github.com/drover-lb/drover/internal/admin"
)

// InUse returns those of the claimed addresses that other hosts use, with descriptions of these hosts.
type InUse func(context.Context, []arp.Claim) map[netip.Addr]string

// ErrNotReplicated is the reason why a change is rejected if each director has VIPs and services in its own file.
var ErrNotReplicated = changes.ErrNotReplicated

// Specification is the configuration of VIPs and services. The directors of a cluster replicate it, unless each has it in its own file. The
// active director orders the changes.
type Specification struct {
	eligibility *Eligibility // is updated with each new specification
	store       *store.Store
	follower    *store.Follower
	changes     *changes.Sequencer
}

// InForce returns the specification in force, with its sources but without the members of pools. unfit is the reason why a newer one is
// not in force; "" if there is none.
func (s *Specification) InForce() (f *spec.File, unfit string) { return s.store.InForce() }

// Parse returns the values of a specification, which must not be modified. [Specification.Submit] then need not parse the text again.
func (s *Specification) Parse(name string, text []byte) (*spec.File, error) {
	return s.store.Parse(name, text)
}

// NextUpdate returns a channel that is closed when [Specification.InForce] may have changed.
func (s *Specification) NextUpdate() <-chan struct{} { return s.eligibility.watch() }

// Written returns the specification in force as people have written it, without the VIPs and services of its sources.
func (s *Specification) Written() *spec.File { return s.store.Written() }

// Own returns this director's own settings.
func (s *Specification) Own() *spec.File { return s.store.Own() }

// Source returns the origin of the specification in force.
func (s *Specification) Source() gossip.Spec { return s.store.Source() }

// Replicated reports whether the directors replicate the specification.
func (s *Specification) Replicated() bool { return s.store.Replicated() }

// Editable reports whether [Specification.Change] can change the specification.
func (s *Specification) Editable() bool { return s.store.Editable() }

// Log returns the history of an editable specification, including the applied versions that drains have displaced from its log.
func (s *Specification) Log() replica.Log { return s.store.Log() }

// Named returns the permanent version of a change: the one under which it was first ordered, and which users see. Each director that
// acquires the lease orders the newest change again in its own epoch ([replica.Log.Restate]), and Named accepts that version, too.
func (s *Specification) Named(version string) string { return s.store.Named(version) }

// FileDifferences returns the differences between the specification in force and this director's own file; see [edit.Differences].
func (s *Specification) FileDifferences() []string { return s.store.FileDifferences() }

// SourceLog returns the history of a source, after fetching the newer versions that other directors have announced.
func (s *Specification) SourceLog(ctx context.Context, name string) (replica.Log, error) {
	return s.store.SourceLog(ctx, name)
}

// Skipped returns the VIPs and services of sources that are not in force.
func (s *Specification) Skipped() []spec.Skipped { return s.store.Skipped() }

// WithSources returns another specification as it would be served, with the VIPs and services of its sources.
func (s *Specification) WithSources(written *spec.Spec) *spec.Spec {
	return s.store.WithSources(written)
}

// Known returns an error if this director has no specification and cannot tell that the cluster has none, for example after it was
// reinstalled. It must then not respond as if the specification were empty.
func (s *Specification) Known(ctx context.Context) error { return s.follower.Known(ctx) }

// AwaitKnown is like [Specification.Known], but gives this director a few seconds to catch up.
func (s *Specification) AwaitKnown(ctx context.Context) error { return s.follower.AwaitKnown(ctx) }

// Leader returns the name of the director that orders changes, which may be this one. If there is none and wait is set, it waits for the
// end of the election.
func (s *Specification) Leader(ctx context.Context, wait bool) (name string, epoch uint64, err error) {
	return s.follower.Leader(ctx, wait)
}

// Submit makes a change, here or through the active director, and returns once it is acknowledged. It changes the VIPs and services of a
// source, or the specification if source is "". If rollback is a version, Submit restores that version instead. An error means that the
// change was not made, unless it is a [*admin.Error] with an unknown outcome.
func (s *Specification) Submit(ctx context.Context, source string, c admin.Change, rollback string) (*admin.Changed, error) {
	return s.changes.Submit(ctx, source, c, rollback)
}

// LoadFormerMember reads the file of a director that has left its cluster and has no VIPs and services of its own. It continues with the
// replicated specification in dataDir. That requires a call of [Director.AwaitRestart] after all other directors were stopped.
func LoadFormerMember(path, dataDir string) (*spec.File, error) {
	return store.LoadFormerMember(path, dataDir)
}

// LoadStored reads the newest version of the replicated specification in dataDir.
func LoadStored(dataDir string) (*spec.File, error) { return store.LoadStored(dataDir) }
