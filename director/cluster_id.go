package director

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"

	"github.com/google/renameio/v2"

	"github.com/drover-lb/drover/cluster/election"
)

// clusterFile is next to the replicated specification, and names the cluster from which it comes. The director thus stays in that cluster
// even if its list of voters is lost or its name changes, and cannot bring the specification into another one.
const clusterFile = "cluster"

// storedIdentity returns the cluster of the stored specification; the zero value if it is unknown.
func (s *Specification) storedIdentity() election.Identity {
	if s.dir == "" {
		return election.Identity{}
	}
	text, err := os.ReadFile(filepath.Join(s.dir, clusterFile))
	if err == nil {
		err = s.cluster.UnmarshalText([]byte(strings.TrimSpace(string(text))))
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		s.events.add(slog.LevelWarn, "spec", "failed to read from which cluster the specification comes: %v", err)
	}
	return election.Identity{ID: s.cluster, Final: s.cluster != 0}
}

// storeIdentity records the cluster of the stored specification once it is known. After a failure, the next call tries again.
func (s *Specification) storeIdentity() {
	id := s.election.Membership().Identity.Cluster()
	if s.dir == "" || id == 0 || id == s.cluster {
		return
	}
	if renameio.WriteFile(filepath.Join(s.dir, clusterFile), []byte(id.String()+"\n"), 0o600) == nil {
		s.cluster = id
	}
}

// foreignWarning returns the message about a node of another cluster, and how to fix that.
func foreignWarning(node string) string {
	return fmt.Sprintf("%s belongs to another cluster, so its votes and its specification are ignored; "+
		"to make a node join the other side, stop it, empty its /var/lib/drover, and start it with existing: true", node)
}
