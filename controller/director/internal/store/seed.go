package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster/replica"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/host/atomicfile"
	"github.com/drover-lb/drover/internal/quoting"
)

// Files in [editsDir].
const (
	// servedFile has the specification that the standalone director served last.
	servedFile = "served.yaml"
	// joiningFile exists from the first start in a cluster, and has the newest replicated change that was stored then.
	joiningFile = "joining"
	// formerSuffix is appended to the name of the directory once the cluster's specification has replaced it.
	formerSuffix = ".former"
)

// WhyInherited is the reason for the role of a director that serves its seed.
const WhyInherited = "it was standalone, and the cluster does not have its specification yet"

// seed is the specification that a standalone director brings into a cluster. It becomes the cluster's, unless that has a newer one.
type seed struct {
	dir     string
	content []byte
	file    *spec.File      // with this director's own settings
	base    replica.Version // the seed only replaces this change; zero: only an empty specification

	// inherited is set while this director serves the seed without a lease, as it did before its restart. No other director knows its
	// VIPs yet. It is never set unless they were still on this host at the start.
	inherited atomic.Bool
}

// serving reports whether the seed is in force; d may be nil.
func (d *seed) serving() bool { return d != nil && d.inherited.Load() }

// ServesSeed reports whether this director serves its former standalone specification without a lease.
func (s *Store) ServesSeed() bool { return s.seed.serving() }

// recordServed stores the specification of a standalone director for a later start in a cluster. content is its formatted text.
func (s *Store) recordServed(f *spec.File, content []byte) {
	dir := filepath.Dir(s.edits.path)
	path := filepath.Join(dir, servedFile)
	endLeaving(filepath.Dir(dir), f)
	_ = os.Remove(filepath.Join(dir, joiningFile)) // it only exists after an attempt to join
	if old, err := os.ReadFile(path); err == nil && bytes.Equal(old, content) {
		return
	}
	if err := atomicfile.Replace(path, content); err != nil {
		_ = os.Remove(path) // no specification is better than an outdated one
		s.o.Log.Warn("failed to store the specification for a later start in a cluster", "error", err)
	}
}

// ReadServed reads what a standalone director has served last, and returns a function that parses it. The specification is empty if there
// is none.
func ReadServed(dataDir string) func() *spec.Spec {
	path := filepath.Join(dataDir, editsDir, servedFile)
	content, _ := os.ReadFile(path) // only a standalone director has it
	return func() *spec.Spec {
		if f, err := spec.ParseSpec(path, content); err == nil {
			return &f.Spec
		}
		return &spec.Spec{}
	}
}

// openSeed reads what this director served when it was standalone, if it has not joined a cluster since.
func (s *Store) openSeed(dataDir string) {
	d := &seed{dir: filepath.Join(dataDir, editsDir)}
	head, stored := s.rep.Log().Head()
	err := d.read(s.Own(), head.Change)
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	var left []spec.VIP
	if err == nil {
		left, err = s.o.VIPsOnHost(d.file)
	}
	if err != nil {
		s.o.Event(slog.LevelError, "the specification of this standalone director cannot be brought into the cluster: %v", err)
		return
	}
	s.seed = d
	former := s.Written()
	// Otherwise the cluster may have served its own specification meanwhile.
	continues := len(left) > 0 && len(NewVIPs(&former.Spec, &d.file.Spec)) < len(d.file.Spec.VIPs)
	if d.base != head.Change || stored && !continues {
		s.retireSeed()
		s.seed = nil
		return
	}
	if stored && former.Spec.Equal(&d.file.Spec) {
		d.content = head.Content // with its comments
	}
	d.inherited.Store(len(left) > 0)
	_ = s.adopt() // replicate has reported any error
}

// read reads the seed, and records the newest replicated change at the first start in a cluster.
func (d *seed) read(own *spec.File, head replica.Version) (err error) {
	path := filepath.Join(d.dir, servedFile)
	if d.content, err = os.ReadFile(path); err != nil {
		return err
	}
	shared, err := spec.ParseSpec(path, d.content)
	if err != nil {
		return err
	}
	if d.file, err = own.With(shared); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	text, err := os.ReadFile(filepath.Join(d.dir, joiningFile))
	if errors.Is(err, fs.ErrNotExist) {
		d.base = head
		return atomicfile.Replace(filepath.Join(d.dir, joiningFile), []byte(head.String()))
	}
	return errors.Join(err, d.base.UnmarshalText(text))
}

// retireSeed sets the state of the standalone director aside, and reports if the cluster's specification differs.
func (s *Store) retireSeed() {
	former := s.seed.dir + formerSuffix
	if err := errors.Join(os.RemoveAll(former), os.Rename(s.seed.dir, former)); err != nil {
		s.o.Event(slog.LevelWarn, "failed to set the files of the standalone director aside: %v", err)
	}
	if s.Written().Spec.Equal(&s.seed.file.Spec) {
		s.o.Event(slog.LevelInfo, "the cluster serves the specification that this director served when it was standalone")
		return
	}
	why := fmt.Sprintf("the cluster's specification has replaced the one that %s served when it was standalone; to restore that, run there: "+
		"drover apply -f %s", s.o.Settings.Name, quoting.ShellPath(filepath.Join(former, servedFile)))
	s.mu.Lock()
	s.replacedSeed, s.replacedSeedBy = why, s.adopted.Change
	s.mu.Unlock()
	s.o.Event(slog.LevelWarn, "%s", why)
}

// Planter has the steps by which a seed becomes the specification of a cluster.
type Planter struct {
	AcquireGroups func(context.Context) error               // makes this director, which serves its seed, active for all groups
	Submit        func(context.Context, admin.Change) error // makes a change through the active director
	Replaced      func(context.Context)                     // applies the specification that has replaced the seed
}

// PlantSeed makes the seed the specification of the cluster, and returns once that or another one is acknowledged.
func (f *Follower) PlantSeed(ctx context.Context, p Planter) {
	if f.store.seed == nil {
		return
	}
	for updated := f.store.NextUpdate(); !f.seedReplaced(ctx, p); updated = f.store.NextUpdate() {
		select {
		case <-ctx.Done():
			return
		case <-updated:
		case <-time.After(f.o.Settings.Lease):
		}
	}
	if f.store.seed.inherited.Swap(false) {
		_ = f.store.adopt() // run has reported any error
		p.Replaced(ctx)
	}
	f.store.retireSeed()
}

// seedReplaced submits the seed if its base is the newest change, and reports whether the cluster's specification has replaced it.
func (f *Follower) seedReplaced(ctx context.Context, p Planter) bool {
	l := f.store.Log()
	if head, _ := l.Head(); head.Change != f.store.seed.base {
		_, adopted := f.store.Current()
		return adopted.Change == head.Change && l.Outcome(head.Change) == replica.Committed
	}
	err := f.submitSeed(ctx, p)
	if err != nil {
		f.o.Log.Debug("the specification of the standalone director is not replicated yet", "error", err)
	}
	head, _ := f.store.Log().Head()
	return err == nil && head.Change == f.store.seed.base // it was the same
}

// submitSeed tries to replicate the seed. A director that serves it first acquires the leases, so that its VIPs do not move.
func (f *Follower) submitSeed(ctx context.Context, p Planter) error {
	if _, _, err := f.leader(ctx); err != nil {
		return err
	}
	if f.store.seed.serving() {
		if err := p.AcquireGroups(ctx); err != nil {
			return err
		}
	}
	return p.Submit(ctx, admin.Change{Content: string(f.store.seed.content), IfVersion: f.store.seed.base.String(), Force: true,
		AllowOutage: true, Who: "drover-director", What: "served by " + f.o.Settings.Name + " as a standalone director"})
}
