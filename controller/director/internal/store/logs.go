package store

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster/election"
	"github.com/drover-lb/drover/cluster/replica"
)

// eventFunc reports an event. It must not block.
type eventFunc = func(level slog.Level, format string, args ...any)

// Logs are the stored versions of the specification and of its sources, locked for this process. They are read before the election is
// built, which starts from their epoch and cluster; a [Store] then replicates them. The zero value has no logs.
type Logs struct {
	log      *replica.Store            // of the specification; nil if the file has VIPs and services, and edits are not possible
	sources  map[string]*replica.Store // by name
	edits    *fileEdits                // nil if the directors replicate the specification, or its file cannot be edited
	dir      string                    // of the replicated specification; "" if it is not replicated
	cluster  election.ClusterID        // in clusterFile; 0 if it is unknown
	unstored string                    // why edits cannot be stored
}

// OpenLogs reads the replicated specification, or the edits of a standalone director, from a data directory. f is the director's own file,
// which was read from path.
func OpenLogs(f *spec.File, path, dataDir string, event eventFunc) (Logs, error) {
	var l Logs
	endLeaving(dataDir, f)
	switch {
	case f.Replicated:
		l.dir = filepath.Join(dataDir, replicatedDir)
		if err := l.open(l.dir, event); err != nil {
			return Logs{}, err
		}
		l.cluster = readCluster(l.dir, event)
	case f.Cluster == nil && dataDir != "":
		dir := filepath.Join(dataDir, editsDir)
		l.edits = readEdits(dir, path, event)
		if err := l.open(dir, event); err != nil {
			event(slog.LevelError, "edits of the specification are not available, the file %s is in effect: %v", path, err)
			return Logs{unstored: err.Error()}, nil
		}
	}
	if l.log != nil {
		l.openSources(filepath.Join(dataDir, SourcesDir), event)
	}
	return l, nil
}

// open reads the specification that is stored in a directory.
func (l *Logs) open(dir string, event eventFunc) error {
	log, err := replica.Open(dir)
	if err != nil {
		return fmt.Errorf("failed to read the replicated specification: %w", err)
	}
	for _, damage := range log.Damaged() {
		event(slog.LevelError, "a stored specification is damaged and was set aside: %v", damage)
	}
	l.log = log
	return nil
}

// openSources reads the stored sources. A source that cannot be read does not prevent the start.
func (l *Logs) openSources(dir string, event eventFunc) {
	l.sources = make(map[string]*replica.Store)
	entries, _ := os.ReadDir(dir) // it only exists once a source is used
	for _, e := range entries {
		if !e.IsDir() || !spec.ValidSourceName(e.Name()) {
			continue
		}
		log, err := openSource(dir, e.Name(), len(l.sources), event)
		if err != nil {
			event(slog.LevelError, "%v", sourceError(e.Name(), err))
			continue
		}
		l.sources[e.Name()] = log
	}
}

// openSource reads or creates the log of a source in dir, from which a number of others are open.
func openSource(dir, name string, others int, event eventFunc) (*replica.Store, error) {
	switch {
	case dir == "" || !spec.ValidSourceName(name):
		return nil, errors.New("it cannot be stored")
	case others >= maxSourceLogs:
		return nil, fmt.Errorf("%s has %d sources already: remove the unused ones, and restart the director", dir, maxSourceLogs)
	}
	log, err := replica.Open(filepath.Join(dir, name))
	if err != nil {
		return nil, err
	}
	for _, damage := range log.Damaged() {
		event(slog.LevelError, "a stored version of source %s is damaged and was set aside: %v", name, damage)
	}
	return log, nil
}

func sourceError(name string, err error) error {
	return fmt.Errorf("failed to open source %q: %w", name, err)
}

// Epoch returns the largest epoch in the logs.
func (l *Logs) Epoch() uint64 {
	if l.log == nil {
		return 0
	}
	epoch := l.log.Log().Epoch()
	for _, source := range l.sources {
		epoch = max(epoch, source.Log().Epoch())
	}
	return epoch
}

// Identity returns the cluster of the stored specification; the zero value if it is unknown.
func (l *Logs) Identity() election.Identity {
	return election.Identity{ID: l.cluster, Final: l.cluster != 0}
}
