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

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/api/spec/edit"
	"github.com/drover-lb/drover/cluster/replica"
	"github.com/drover-lb/drover/internal/host/atomicfile"
)

// fileEdits contains the edits of a specification that is defined in this director's own file. The replicated log contains the
// specification with the edits. The content of the file that they were made to is stored next to it: when the file changes, the edits are
// merged into the new content.
type fileEdits struct {
	path string     // of the stored content of the file
	base *spec.Spec // that content; nil without edits. [Store.mu] guards it.
}

// Subdirectories of the data directory. They are separate, so that a director does not bring its history along when it joins a cluster: see
// [seed].
const (
	editsDir      = "standalone"
	replicatedDir = "spec"
)

// readEdits reads to which content of the file at path the edits in dir were made. Without edits, the director serves the specification in
// its file.
func readEdits(dir, path string, event eventFunc) *fileEdits {
	edits := &fileEdits{path: filepath.Join(dir, "file.yaml")}
	text, err := os.ReadFile(edits.path)
	if err == nil {
		var f *spec.File
		f, err = spec.ParseSpec(edits.path, text)
		if err == nil {
			edits.base = &f.Spec
		}
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		event(slog.LevelError, "edits of the specification are lost, the file %s is in effect: %v", path, err)
	}
	return edits
}

// adoptEdits applies the file, together with the edits that do not conflict with its changes.
func (s *Store) adoptEdits() error {
	s.mu.Lock()
	own, base, before, hash := s.own, s.edits.base, s.inForce, s.source.Hash
	s.mu.Unlock()
	l := s.rep.Log()
	head, edited := l.Head()
	f := own
	var failed error
	if edited && base != nil {
		shared, err := s.parsed(head.Content, head.Version.String())
		if err == nil {
			merged := &shared.Spec
			if !base.Equal(&own.Spec) {
				merged, err = edit.Merge(base, merged, &own.Spec)
			}
			if err == nil && !merged.Equal(&own.Spec) {
				f, err = own.With(&spec.File{Spec: *merged, Warnings: shared.Warnings})
			}
		}
		if err != nil {
			f, failed = own, fmt.Errorf("the edits do not fit the file %s, which is in effect: %w", s.o.Path, err)
		}
	}
	if before == own || f == own || !f.Spec.Equal(&before.Spec) { // each edit arrives twice: when it is stored, and when it is acknowledged
		var text []byte
		text, hash = f.Spec.FormatAndHash()
		s.recordServed(f, text)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.inForce = f
	s.source.Source, s.source.Hash, s.source.Version, s.source.Acked = s.o.Path, hash, "", ""
	if edited {
		s.source.Version, s.source.Acked = head.Version.String(), l.Acked().String()
	}
	return failed
}

// RecordFile stores the specification in force as the newest version if the file has changed since the last one. Otherwise a later edit, or
// a return to the former content of the file, would restore what the file has overridden. With force, it also records a file without edits,
// for the first edit.
func (s *Store) RecordFile(ctx context.Context, epoch uint64, force bool) error {
	if s.edits == nil {
		return nil
	}
	s.recording.Lock()
	defer s.recording.Unlock()
	s.mu.Lock()
	own, base, inForce := s.own, s.edits.base, s.inForce
	s.mu.Unlock()
	head, edited := s.rep.Log().Head()
	if edited && base != nil && base.Equal(&own.Spec) || !edited && !force {
		return nil
	}
	if content := inForce.Spec.Format(); !edited || !bytes.Equal(head.Content, content) {
		meta := replica.Meta{Who: "drover-director", What: "read " + filepath.Base(s.o.Path)}
		if _, err := s.rep.Change(ctx, epoch, replica.Version{}, content, meta); err != nil {
			return fmt.Errorf("failed to store the content of %s: %w", s.o.Path, err)
		}
	}
	if err := atomicfile.Replace(s.edits.path, own.Spec.Format()); err != nil {
		return fmt.Errorf("failed to store the content of %s: %w", s.o.Path, err)
	}
	s.mu.Lock()
	s.edits.base = &own.Spec
	s.mu.Unlock()
	return nil
}

// FileDifferences returns the differences between the specification in force and this director's own file; see [edit.Differences].
func (s *Store) FileDifferences() []string {
	if s.edits == nil {
		return nil
	}
	s.mu.Lock()
	own, inForce := s.own, s.inForce
	s.mu.Unlock()
	if own == inForce {
		return nil
	}
	return edit.Differences(&own.Spec, &inForce.Spec)
}
