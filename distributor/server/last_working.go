package server

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/admin/apiconn"
	"github.com/drover-lb/drover/internal/conf/distconf"
	"github.com/drover-lb/drover/internal/host/atomicfile"
	"github.com/drover-lb/drover/internal/textfile"
)

// lastWorking is the file with the last specification that this distributor has served.
type lastWorking struct {
	path    string
	stored  gossip.Distribution // the content of the file at the start; zero if there was none
	changed chan struct{}       // capacity 1: another specification is in effect
	// restored means that the distributor serves stored, so any version of a director replaces it, even an older one.
	restored bool
}

// loadLastWorking reads the stored specification, if there is one.
func (s *site) loadLastWorking() {
	w := &s.working
	w.path = lastWorkingPath(s.Config, s.own)
	w.changed = make(chan struct{}, 1)
	d, err := readLastWorking(w.path)
	if err == nil {
		w.stored = d
	} else if !errors.Is(err, fs.ErrNotExist) {
		s.Log.Error("cannot read the last working specification", "path", w.path, "error", err)
	}
}

// lastWorkingPath depends on the path of the configuration file, because several distributors may share the directory.
func lastWorkingPath(config string, own *distconf.File) string {
	config, _ = filepath.Abs(config) // fails only without a working directory
	return filepath.Join(filepath.Dir(own.Distributor.ACMEStorage), fmt.Sprintf("specification-%08x.json", uint32(hashOf(config))))
}

func readLastWorking(path string) (d gossip.Distribution, err error) {
	b, err := textfile.ReadFile(path, apiconn.MaxBody)
	if err == nil {
		err = json.Unmarshal(b, &d)
	}
	return d, err
}

// differsFrom reports whether there is a stored specification that could be served instead of d.
func (w *lastWorking) differsFrom(d *gossip.Distribution) bool {
	return w.stored.Content != "" && w.stored.Content != d.Content
}

// useLastWorking makes the stored specification the one to start with, and reports whether it has done so.
func (s *site) useLastWorking() bool {
	d := s.working.stored
	if !s.own.Replicated || d.Version == "" || s.working.restored {
		return false
	}
	f, err := s.parseShared(s.own, d.Content)
	if err != nil {
		s.Log.Error("the last working specification no longer works", "version", d.Version, "error", err)
		return false
	}
	s.Log.Warn("starting with the last working specification", "version", d.Version)
	s.shared, s.working.restored = f, true
	s.distribution.Store(&d)
	return true
}

// keepLastWorking stores each specification that comes into effect, until ctx ends. It has a goroutine of its own, so that a slow disk
// does not delay drains.
func (s *site) keepLastWorking(ctx context.Context) {
	w := &s.working
	for stored, failing := w.stored, false; ; {
		if d := s.distribution.Load(); d.Version != "" && *d != stored {
			err := writeDistribution(w.path, d)
			if err == nil {
				stored = *d
			}
			if !failing && err != nil {
				s.Log.Warn("cannot store the specification, so a restart needs a director and a valid version; "+
					"set distributor: acme_storage to a file in a writable directory", "path", w.path, "error", err)
			}
			failing = err != nil
		}
		if ctx.Err() != nil {
			return
		}
		var retry <-chan time.Time
		if failing {
			retry = time.After(pollInterval)
		}
		select {
		case <-ctx.Done():
		case <-w.changed:
		case <-retry:
		}
	}
}

func writeDistribution(path string, d *gossip.Distribution) error {
	b, err := json.Marshal(d)
	err = errors.Join(err, os.MkdirAll(filepath.Dir(path), 0o755))
	if err != nil {
		return err
	}
	return atomicfile.Write(path, b)
}
