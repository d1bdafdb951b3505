package store

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/replica"
	"github.com/drover-lb/drover/internal/host/atomicfile"
)

// leftFile, in the data directory, permits a standalone director to serve the replicated specification. Without this proof of intent, a
// file that has lost its cluster mapping by accident would add a second holder of the VIPs. The next start with another file removes it.
const leftFile = "left-cluster"

// LoadFormerMember reads the file of a director that has left its cluster and has no VIPs and services of its own. It continues with the
// replicated specification in dataDir. That requires a call of [Store.PrepareLeaving] after all other directors were stopped.
func LoadFormerMember(path, dataDir string) (*spec.File, error) {
	if _, err := os.Stat(filepath.Join(dataDir, leftFile)); err != nil {
		return nil, err
	}
	shared, err := LoadStored(dataDir)
	if err != nil {
		return nil, err
	}
	own, err := spec.LoadSettings(path)
	if err != nil {
		return nil, err
	}
	own.FromCluster = true
	return own.With(shared)
}

// LoadStored reads the newest version of the replicated specification in dataDir.
func LoadStored(dataDir string) (*spec.File, error) {
	head, err := replica.ReadHead(filepath.Join(dataDir, replicatedDir))
	if err != nil {
		return nil, err
	}
	return spec.ParseSpec("version "+head.Change.String(), head.Content)
}

// PrepareLeaving permits [LoadFormerMember] if this director's file only has its own settings, and all other directors have been stopped.
func (s *Store) PrepareLeaving() error {
	if _, err := spec.LoadSettings(s.o.Path); err != nil || !s.Replicated() {
		return nil // it stays in the cluster, or has its own VIPs
	}
	for _, name := range s.o.Peers.All() {
		if m, _ := s.o.Node.Member(name); m.State != cluster.Left {
			return nil // the check of the file reports that it has no VIPs and services
		}
	}
	if err := atomicfile.Replace(filepath.Join(filepath.Dir(s.dir), leftFile), nil); err != nil {
		return fmt.Errorf("failed to record that this director leaves its cluster: %w", err)
	}
	return nil
}

// endLeaving withdraws the permission of PrepareLeaving unless f makes use of it.
func endLeaving(dataDir string, f *spec.File) {
	if dataDir != "" && !f.FromCluster {
		_ = os.Remove(filepath.Join(dataDir, leftFile)) // it rarely exists
	}
}
