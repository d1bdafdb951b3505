// Package store keeps the specification and its sources on a director. [Store] has what is on the disk and in force, and [Follower] keeps
// that up to date with the other directors and the election.
package store

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"sync"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/election"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/cluster/lease"
	"github.com/drover-lb/drover/cluster/replica"
	"github.com/drover-lb/drover/controller/director/internal/peers"
	"github.com/drover-lb/drover/controller/history"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
)

// Options are the dependencies of a [Store].
type Options struct {
	Settings *clusterconf.Options
	Node     *cluster.Node
	Election *lease.Keeper
	Peers    *peers.Peers
	Logs     Logs       // from [OpenLogs]
	File     *spec.File // of this director, at its start
	Path     string     // of that file
	DataDir  string
	Log      *slog.Logger
	Event    func(level slog.Level, format string, args ...any) // must not block

	// VIPsOnHost returns the VIPs of a file that are on their interfaces.
	VIPsOnHost func(*spec.File) ([]spec.VIP, error)

	Group string // whose active director orders changes
	// Role returns the role of this director for Group. changed is closed when it may have changed.
	Role func() (now election.RoleChange, changed <-chan struct{})
}

// Store has the stored versions of the specification, and the one in force.
type Store struct {
	o         Options
	rep       *replica.Replicator // nil if the file has VIPs and services, and edits are not possible
	close     func() error        // releases the stored specification for other processes; nil if there is none
	edits     *fileEdits          // nil if the directors replicate the specification, or its file cannot be edited
	dir       string              // of the replicated specification; "" if it is not replicated
	cluster   election.ClusterID  // in clusterFile; used only by the Follower, once that runs
	sources   *Sources
	seed      *seed      // nil unless this director was standalone before this start
	recording sync.Mutex // held while the content of the file is recorded

	mu         sync.Mutex // guards what follows
	own        *spec.File // this director's own settings
	inForce    *spec.File // with VIPs and services, but without the members of pools
	source     gossip.Spec
	sharedHash sharedHash
	unfit      string        // why the replicated specification is not in force here
	unstored   string        // why the disk cannot store changes of it
	outdated   string        // why no director can become active without an operator
	stored     chan struct{} // closed when a change is stored, or known to be acknowledged
	lastParsed parsedText
	lastDraft  parsedText    // the last result of Parse, which may never be stored
	adopted    replica.Entry // the replicated change from which inForce comes

	replacedSeed   string // the warning that the seed was not used, until the next change after replacedSeedBy
	replacedSeedBy replica.Version
}

// Open puts the newest stored specification into force, and serves it to the other directors. Without logs, the file is in force.
func Open(o Options) (*Store, error) {
	s := &Store{o: o, edits: o.Logs.edits, dir: o.Logs.dir, cluster: o.Logs.cluster, unstored: o.Logs.unstored, own: o.File, inForce: o.File,
		stored: make(chan struct{}), source: gossip.Spec{Source: o.Path, Hash: o.File.Spec.Hash()}}
	s.sources = &Sources{o: o, specification: s.Written, epoch: func() uint64 { return s.rep.Log().Epoch() }, confirm: s.confirmRole,
		updated: make(chan struct{}, 1), logs: make(map[string]*SourceLog), problems: make(map[string]string)}
	if o.Logs.log == nil {
		return s, nil
	}
	if o.File.Replicated {
		s.source = gossip.Spec{Source: "replicated"} // without a hash, it is not mistaken for a specification without VIPs
	}
	if err := s.replicate(o.Logs.log); err != nil {
		return nil, err
	}
	if o.File.Replicated {
		s.openSeed(o.DataDir)
	}
	s.sources.open(o.DataDir, o.Logs.sources)
	return s, nil
}

// replicate applies the log of the specification, and starts to serve requests of the other directors.
func (s *Store) replicate(store *replica.Store) (err error) {
	s.close = store.Close
	s.rep, err = replica.New(replica.Options{Node: s.o.Settings.Name, Store: store, Peers: peers.Replicas{Peers: s.o.Peers},
		Confirm:   s.confirm,
		Leaseless: leaseless(s.o.Settings), Routine: history.IsDrain, Logger: s.o.Log.With("component", "replica")})
	if err != nil {
		return err
	}
	s.o.Node.HandleRequest(gossip.KindReplica, func(ctx context.Context, from string, request []byte) ([]byte, error) {
		if err := s.o.Peers.AwaitAdmission(ctx, from); err != nil {
			return nil, err
		}
		return s.rep.Serve(request), nil
	})
	if err := s.adopt(); err != nil {
		s.o.Event(slog.LevelError, "failed to apply the stored specification: %v", err)
	}
	return nil
}

// Close releases the stored specification and its sources for other processes.
func (s *Store) Close() {
	if s.close != nil {
		s.sources.close()
		_ = s.close() // it only releases a lock
	}
}

// Dir returns the directory of the replicated specification; "" if it is not replicated.
func (s *Store) Dir() string { return s.dir }

// Replica returns the replicator of the specification; nil unless that is editable.
func (s *Store) Replica() *replica.Replicator { return s.rep }

// Sources returns the sources of the specification.
func (s *Store) Sources() *Sources { return s.sources }

func leaseless(o *clusterconf.Options) bool { return o.Mode == clusterconf.Priority }

// parsedText is the specification that this director parsed last. With many real servers, parsing takes seconds, and the same text arrives
// again when another director orders, acknowledges or restates it.
type parsedText struct {
	text []byte
	file *spec.File // nil: none
}

// InForce returns the specification in force, with its sources but without the members of pools. unfit is the reason why a newer one is
// not in force; "" if there is none.
func (s *Store) InForce() (f *spec.File, unfit string) {
	f, unfit = s.WithoutSources()
	f, _ = s.sources.merge(f)
	return f, unfit
}

// Written returns the specification in force as people have written it, without the VIPs and services of its sources.
func (s *Store) Written() *spec.File {
	f, _ := s.WithoutSources()
	return f
}

// WithoutSources is like [Store.InForce], but omits the VIPs and services of sources.
func (s *Store) WithoutSources() (f *spec.File, unfit string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.inForce, s.unfit
}

// Current returns the specification in force, and the replicated change from which it comes, if any.
func (s *Store) Current() (*spec.File, replica.Entry) {
	s.mu.Lock()
	f, adopted := s.inForce, s.adopted
	s.mu.Unlock()
	f, _ = s.sources.merge(f)
	return f, adopted
}

// Own returns this director's own settings.
func (s *Store) Own() *spec.File {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.own
}

// Source returns the origin of the specification in force.
func (s *Store) Source() gossip.Spec {
	s.mu.Lock()
	defer s.mu.Unlock()
	source := s.source
	if s.edits != nil { // a standalone director compares them with nobody
		source.SharedHash, source.PortableHash = source.Hash, source.Hash
		return source
	}
	source.SharedHash = s.sharedHash.of(&s.inForce.Spec, source.Hash)
	source.PortableHash = s.sharedHash.portable
	return source
}

// StorageError returns why the disk of this director cannot store changes; "" if it can.
func (s *Store) StorageError() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.unstored
}

// NextUpdate returns a channel that is closed when the next change is stored, or known to be acknowledged.
func (s *Store) NextUpdate() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.stored
}

// Replicated reports whether the directors replicate the specification.
func (s *Store) Replicated() bool { return s.rep != nil && s.edits == nil }

// Editable reports whether [Store.Propose] can change the specification.
func (s *Store) Editable() bool { return s.rep != nil }

// Log returns the history of an editable specification, including the applied versions that drains have displaced from its log.
func (s *Store) Log() replica.Log { return s.rep.History() }

// Named returns the permanent version of a change: the one under which it was first ordered, and which users see. Each director that
// acquires the lease orders the newest change again in its own epoch ([replica.Log.Restate]), and Named accepts that version, too.
func (s *Store) Named(version string) string {
	v, err := replica.ParseVersion(version)
	if err != nil || s.rep == nil {
		return version
	}
	e, err := s.Log().Get(v)
	if err != nil {
		return version
	}
	return e.Change.String()
}

// SameCluster reports whether a file is for the same node of the same cluster, whichever voters it names.
func (s *Store) SameCluster(f *spec.File) bool {
	c, o := f.Cluster, s.o.Settings
	if c == nil {
		return o.Standalone
	}
	return !o.Standalone && peers.ElectionOf(c) == peers.ElectionOf(o) && c.Name == o.Name && c.Label == o.Label &&
		f.Replicated == s.Replicated()
}

// SetOwn applies this director's own file after a reload.
func (s *Store) SetOwn(f *spec.File) error {
	s.mu.Lock()
	s.own = f
	if s.rep == nil {
		s.inForce, s.source = f, gossip.Spec{Source: s.o.Path, Hash: f.Spec.Hash()}
	}
	s.mu.Unlock()
	switch {
	case s.rep == nil:
		return nil
	case s.edits != nil:
		if err := s.adopt(); err != nil { // the file is in effect
			s.o.Event(slog.LevelWarn, "%v", err)
		}
		return nil
	}
	return s.adopt()
}

// adopt applies the newest stored change to this director. If the change does not fit this director, it prevents it from being active.
func (s *Store) adopt() error {
	if s.edits != nil {
		return s.adoptEdits()
	}
	l := s.rep.Log()
	head, ok := l.Head()
	if s.seed.serving() && head.Change == s.seed.base {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.inForce, s.unfit, s.adopted = s.seed.file, "", head
		s.source = gossip.Spec{Source: "replicated", Hash: s.seed.file.Spec.Hash()}
		if ok {
			s.source.Version, s.source.Acked = head.Version.String(), l.Acked().String()
		}
		return nil
	}
	if s.seed != nil {
		s.seed.inherited.Store(false)
	}
	if !ok {
		s.mu.Lock()
		s.source = gossip.Spec{Source: "replicated"}
		s.mu.Unlock()
		return nil
	}
	version := head.Version.String()
	shared, err := s.parsed(head.Content, version)
	s.mu.Lock()
	defer s.mu.Unlock()
	var f *spec.File
	if err == nil {
		f, err = s.own.With(shared)
	}
	if err != nil {
		s.unfit = fmt.Sprintf("specification %s does not fit this director: %v", version, err)
		s.source.Error = s.unfit
		return err
	}
	s.inForce, s.unfit, s.adopted = f, "", head
	s.source = gossip.Spec{Source: "replicated", Version: version, Acked: l.Acked().String(), Hash: f.Spec.Hash()}
	return nil
}

// parsed parses a stored text, unless it is the one that this director parsed last.
func (s *Store) parsed(text []byte, version string) (*spec.File, error) {
	s.mu.Lock()
	last := s.lastParsed
	s.mu.Unlock()
	if last.file != nil && bytes.Equal(last.text, text) {
		return last.file, nil
	}
	f, err := s.Parse("version "+version, text)
	if err == nil {
		s.mu.Lock()
		s.lastParsed = parsedText{text, f}
		s.mu.Unlock()
	}
	return f, err
}

// CannotStore returns the message that the disk of a director cannot store changes, and how to fix it.
func CannotStore(who, why string) string {
	return fmt.Sprintf("%s cannot store changes of the specification, and while it is alive none is acknowledged: "+
		"make room on its disk, or stop it: %s", who, why)
}

// Parse parses a specification. It reuses the unchanged services of the text that was parsed last, or else of this director's file, which
// commands read in its formatted form. The result must not be modified.
func (s *Store) Parse(name string, text []byte) (*spec.File, error) {
	s.mu.Lock()
	last, draft, own := s.lastParsed, s.lastDraft, s.own
	s.mu.Unlock()
	for _, known := range []parsedText{last, draft} {
		if known.file != nil && len(known.file.Warnings) == 0 && bytes.Equal(known.text, text) { // warnings have the name
			return known.file, nil
		}
	}
	if last.file == nil {
		last = parsedText{own.Spec.Format(), own}
	}
	f, err := spec.Reparse(name, text, last.file, last.text)
	if err == nil {
		s.mu.Lock()
		s.lastDraft = parsedText{text, f}
		s.mu.Unlock()
	}
	return f, err
}

// Epoch returns the largest epoch known to have been used.
func (s *Store) Epoch() uint64 {
	if s.rep == nil {
		return 0
	}
	epoch := s.rep.Log().Epoch()
	for _, l := range s.sources.all() {
		epoch = max(epoch, l.Log().Epoch())
	}
	return epoch
}
