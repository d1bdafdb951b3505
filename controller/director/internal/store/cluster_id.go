package store

import (
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"

	"github.com/drover-lb/drover/cluster/election"
	"github.com/drover-lb/drover/internal/host/atomicfile"
)

// clusterFile is next to the replicated specification, and names the cluster from which it comes. The director thus stays in that cluster
// even if its list of voters is lost or its name changes, and cannot bring the specification into another one.
const clusterFile = "cluster"

// readCluster returns the cluster of the specification that is stored in dir; 0 if it is unknown.
func readCluster(dir string, event eventFunc) (id election.ClusterID) {
	text, err := os.ReadFile(filepath.Join(dir, clusterFile))
	if err == nil {
		err = id.UnmarshalText([]byte(strings.TrimSpace(string(text))))
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		event(slog.LevelWarn, "failed to read from which cluster the specification comes: %v", err)
	}
	return id
}

// storeIdentity records the cluster of the stored specification once it is known. After a failure, the next call tries again.
func (f *Follower) storeIdentity() {
	id := f.o.Election.Membership().Identity.Cluster()
	if f.store.dir == "" || id == 0 || id == f.store.cluster {
		return
	}
	if atomicfile.Replace(filepath.Join(f.store.dir, clusterFile), []byte(id.String()+"\n")) == nil {
		f.store.cluster = id
	}
}
