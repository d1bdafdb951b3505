package director

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/google/renameio/v2"

	"github.com/drover-lb/drover/cluster/replica"
	"github.com/drover-lb/drover/controller"
	"github.com/drover-lb/drover/controller/spec"
	"github.com/drover-lb/drover/internal/gossip"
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

// recordServed stores the specification of a standalone director for a later start in a cluster.
func (s *Specification) recordServed(f *spec.File) {
	dir := filepath.Dir(s.edits.path)
	path, content := filepath.Join(dir, servedFile), f.Spec.Format()
	endLeaving(filepath.Dir(dir), f)
	_ = os.Remove(filepath.Join(dir, joiningFile)) // it only exists after an attempt to join
	if old, err := os.ReadFile(path); err == nil && bytes.Equal(old, content) {
		return
	}
	if err := renameio.WriteFile(path, content, 0o600); err != nil {
		_ = os.Remove(path) // no specification is better than an outdated one
		s.log.Warn("failed to store the specification for a later start in a cluster", "error", err)
	}
}

// openSeed reads what this director served when it was standalone, if it has not joined a cluster since.
func (s *Specification) openSeed(dataDir string, k controller.Addresses) {
	d := &seed{dir: filepath.Join(dataDir, editsDir)}
	head, stored := s.rep.Log().Head()
	err := d.read(s.Own(), head.Change)
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	var left []spec.VIP
	if err == nil {
		left, err = vipsOnHost(k, d.file, func(*spec.VIP) bool { return true })
	}
	if err != nil {
		s.events.add(slog.LevelError, "spec", "the specification of this standalone director cannot be brought into the cluster: %v", err)
		return
	}
	s.seed = d
	former := s.Written()
	// Otherwise the cluster may have served its own specification meanwhile.
	continues := len(left) > 0 && len(newVIPs(&former.Spec, &d.file.Spec)) < len(d.file.Spec.VIPs)
	if d.base != head.Change || stored && !continues {
		s.retireSeed()
		s.seed = nil
		return
	}
	if stored && former.Spec.Equal(&d.file.Spec) {
		d.content = head.Content // with its comments
	}
	d.inherited.Store(len(left) > 0)
	_ = s.adopt() // open has reported any error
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
		return renameio.WriteFile(filepath.Join(d.dir, joiningFile), []byte(head.String()), 0o600)
	}
	return errors.Join(err, d.base.UnmarshalText(text))
}

// retireSeed sets the state of the standalone director aside, and reports if the cluster's specification differs.
func (s *Specification) retireSeed() {
	former := s.seed.dir + formerSuffix
	if err := errors.Join(os.RemoveAll(former), os.Rename(s.seed.dir, former)); err != nil {
		s.events.add(slog.LevelWarn, "spec", "failed to set the files of the standalone director aside: %v", err)
	}
	if s.Written().Spec.Equal(&s.seed.file.Spec) {
		s.events.add(slog.LevelInfo, "spec", "the cluster serves the specification that this director served when it was standalone")
		return
	}
	why := fmt.Sprintf("the cluster's specification has replaced the one that %s served when it was standalone; to restore that, run there: "+
		"drover apply -f %s", s.o.Name, filepath.Join(former, servedFile))
	s.mu.Lock()
	s.replacedSeed, s.replacedSeedBy = why, s.adopted.Change
	s.mu.Unlock()
	s.events.add(slog.LevelWarn, "spec", "%s", why)
}

// plantSeed makes the seed the specification of the cluster, and returns once that or another one is acknowledged.
func (d *Director) plantSeed(ctx context.Context) {
	s := d.Specification
	if s.seed == nil {
		return
	}
	for updated := s.nextUpdate(); !d.seedReplaced(ctx); updated = s.nextUpdate() {
		select {
		case <-ctx.Done():
			return
		case <-updated:
		case <-time.After(d.Settings.Lease):
		}
	}
	if s.seed.inherited.Swap(false) {
		_ = s.adopt() // run has reported any error
		d.respecified(ctx)
	}
	s.retireSeed()
}

// seedReplaced submits the seed if its base is the newest change, and reports whether the cluster's specification has replaced it.
func (d *Director) seedReplaced(ctx context.Context) bool {
	s := d.Specification
	l := s.Log()
	if head, _ := l.Head(); head.Change != s.seed.base {
		_, adopted := s.current()
		return adopted.Change == head.Change && l.Outcome(head.Change) == replica.Committed
	}
	err := d.submitSeed(ctx)
	if err != nil {
		d.log.Debug("the specification of the standalone director is not replicated yet", "error", err)
	}
	head, _ := s.Log().Head()
	return err == nil && head.Change == s.seed.base // it was the same
}

// submitSeed tries to replicate the seed. A director that serves it first acquires the leases, so that its VIPs do not move.
func (d *Director) submitSeed(ctx context.Context) error {
	s := d.Specification
	if _, _, err := s.leader(ctx); err != nil {
		return err
	}
	if s.seed.serving() && !slices.Equal(d.Roles.Active(), d.Settings.Groups) {
		if err := d.Roles.Handover(ctx, gossip.Handover{To: s.o.Name, Why: "it has served the VIPs as a standalone director"}); err != nil {
			return err
		}
	}
	_, err := s.Change(ctx, gossip.Change{Content: string(s.seed.content), IfVersion: s.seed.base.String(), Force: true, AllowOutage: true,
		Who: "drover-director", What: "served by " + s.o.Name + " as a standalone director"}, "")
	return err
}
