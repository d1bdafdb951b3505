package director

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"

	"github.com/drover-lb/drover/cluster/replica"
	"github.com/drover-lb/drover/controller/spec"
)

// fromClusterMark starts the [servedFile] of a standalone director whose own file has no VIPs and services.
const fromClusterMark = "# Based on the specification of the former cluster.\n"

// LoadFormerMember reads the file of a director that has left its cluster and has no VIPs and services of its own. It continues with the
// replicated specification in dataDir. A director that has been standalone with others since does not, as its file is probably damaged.
func LoadFormerMember(path, dataDir string) (*spec.File, error) {
	served, err := os.ReadFile(filepath.Join(dataDir, editsDir, servedFile))
	if err == nil && !bytes.HasPrefix(served, []byte(fromClusterMark)) {
		return nil, errors.New("this director has had its own VIPs and services since it left the cluster")
	}
	head, err := replica.ReadHead(filepath.Join(dataDir, replicatedDir))
	if err != nil {
		return nil, err
	}
	shared, err := spec.ParseSpec("version "+head.Change.String(), head.Content)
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
