// Package pod runs directors inside the cluster, in the pods of the Helm chart.
//
// Every selected node has a pod, but only the voters run a director. The pods agree on them in a record, which they keep in a Secret of
// their own. A spare pod that finds a vacancy reserves an address and connects to the network. The pod of the active director then names
// it as a voter, and the directors change their list by joint consensus.
//
// The init container calls [Prepare], the director's container [RunDirector], and the controller's container runs a [Monitor].
package pod

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"time"

	"github.com/drover-lb/drover/internal/host/atomicfile"
	"github.com/drover-lb/drover/kubernetes/internal/plan"
)

// Paths in the containers, which the chart mounts.
const (
	valuesPath = "/etc/drover/values.json"
	runDir     = "/run/drover" // shared by the containers of a pod; it survives a reboot
	dataDir    = "/var/lib/drover"

	directorPath = runDir + "/director.yaml"
	keyPath      = runDir + "/cluster.key"
	startPath    = runDir + "/start.json"
	statusPath   = runDir + "/status.json"
	crashedPath  = runDir + "/crashed" // exists from an exit of the director until it responds again
	connectPath  = runDir + "/connect.sock"
	// SocketPath is the socket of the director.
	SocketPath = runDir + "/director.sock"
)

// apiTimeout limits the reads of one pass, so that an API server that hangs delays neither the start nor the end of a director.
const apiTimeout = 5 * time.Second

// ErrConflict is returned for a Secret that was changed after it was read.
var ErrConflict = errors.New("the Secret has changed")

// Secret is a Secret of an installation. Its UID is empty if it does not exist.
type Secret struct {
	UID, ResourceVersion string
	Data                 map[string][]byte
	Owned                bool // it is deleted together with the ConfigMap of the same name
}

// Node is the state of a Node. The zero value is one that does not exist.
type Node struct {
	Exists, Ready bool
	Selected      bool // it matches nodeSelector
	Leaving       bool // it is about to be deleted
	Cordoned      bool
	Excluded      bool // from load balancers
	Zone          string
	Address       netip.Addr
}

// Cluster is the API server.
type Cluster interface {
	Secret(ctx context.Context, namespace, name string) (*Secret, error)
	SetSecret(ctx context.Context, namespace, name string, s *Secret) error
	ConfigMap(ctx context.Context, namespace, name string) (map[string]string, error)
	Node(ctx context.Context, name string, selector map[string]string) (Node, error)
	Nodes(ctx context.Context, selector map[string]string) (map[string]Node, error)
	CountNodes(ctx context.Context) (int, error)
	// UsedAddresses returns the addresses that Services and Nodes have or request.
	UsedAddresses(ctx context.Context) (map[netip.Addr]bool, error)
}

// Recorder is the part of the API server that events need.
type Recorder interface {
	DaemonSet(ctx context.Context, namespace, name string) (plan.Object, error)
	ManagedServices(ctx context.Context, s plan.Settings) ([]plan.Object, error)
	Record(ctx context.Context, e plan.Event) error
}

// Prepare discards the status from before a reboot. It fails without the API server, unless the pod has the files of a director.
func Prepare(ctx context.Context, c Cluster, v *Values) error {
	if err := os.RemoveAll(statusPath); err != nil || exists(startPath) {
		return err
	}
	_, err := v.current(ctx, c)
	return err
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

func readJSON(path string, out any) error {
	b, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(b, out); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}

// updateFile replaces a file unless it has the content already.
func updateFile(path string, content []byte) error {
	if current, err := os.ReadFile(path); err == nil && bytes.Equal(current, content) {
		return nil
	}
	return atomicfile.Replace(path, content)
}

func marshal(v any) []byte {
	b, err := json.MarshalIndent(v, "", " ")
	if err != nil {
		panic("pod: " + err.Error()) // the types of this package always encode
	}
	return b
}

// pause reports whether a time has passed before ctx has ended.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}

// stopwatch measures for how long conditions have been observed in consecutive passes.
type stopwatch struct {
	now               time.Time
	previous, current map[string]time.Time
}

// beginPass forgets the conditions that the last pass has not observed.
func (w *stopwatch) beginPass(now time.Time) {
	w.now, w.previous, w.current = now, w.current, make(map[string]time.Time)
}

// lasts observes a condition, and reports whether it has been true for some time.
func (w *stopwatch) lasts(condition string, d time.Duration) bool {
	since, known := w.previous[condition]
	if !known {
		since = w.now
	}
	w.current[condition] = since
	return w.now.Sub(since) >= d
}
