package pod

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// Paths in the containers, which the chart mounts.
const (
	valuesPath = "/etc/drover/values.json"
	runDir     = "/run/drover" // shared by the containers of a pod
	dataDir    = "/var/lib/drover"

	directorPath = runDir + "/director.yaml"
	keyPath      = runDir + "/cluster.key"
	startPath    = runDir + "/start.json"
)

// Keys in the Secret.
const (
	recordKey  = "directors"
	clusterKey = "cluster.key"
)

const (
	linkName     = "lb0" // the director's interface
	maxConflicts = 20
	maxNodeName  = 63 // of a director
	// listingTimeout limits how long a new director waits for another one, which may be dead.
	listingTimeout = 2 * time.Minute
)

// ErrConflict is returned for a Secret that was changed after it was read.
var ErrConflict = errors.New("the Secret has changed")

// Secret is the Secret of an installation. The chart creates it without data.
type Secret struct {
	UID, ResourceVersion string
	Data                 map[string][]byte
}

// Cluster is the API server.
type Cluster interface {
	Secret(ctx context.Context, namespace, name string) (*Secret, error)
	SetSecret(ctx context.Context, namespace, name string, s *Secret) error
	// Values returns the current content of values.json. The copy that a pod mounts can be a minute older.
	Values(ctx context.Context, namespace, name string) ([]byte, error)
	// UsedAddresses returns the addresses that Services and Nodes have or request.
	UsedAddresses(ctx context.Context) (map[netip.Addr]bool, error)
}

// start is what [Prepare] leaves for the other containers.
type start struct {
	Addresses []netip.Addr `json:"addresses"`
	DataDir   string       `json:"data_dir"`
	Leaving   bool         `json:"leaving"` // this director is being removed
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

// Prepare writes the files of the director on this node. reserved has the addresses that are only assigned on request.
func Prepare(ctx context.Context, c Cluster, reserved []netip.Prefix) error {
	var v Values
	if err := readJSON(valuesPath, &v); err != nil {
		return err
	}
	uplink, err := findUplink()
	if err != nil {
		return err
	}
	s := &site{answered: func(a netip.Addr) (bool, error) { mac, err := resolve(ctx, uplink.name(), a); return mac != "", err }}
	for _, p := range uplink.addresses {
		s.networks = append(s.networks, p.Masked())
	}
	s.used, err = c.UsedAddresses(ctx)
	if err != nil {
		return err
	}
	files, err := register(ctx, c, &v, os.Getenv("NODE_NAME"), reserved, s)
	if err != nil {
		return err
	}
	return writeFiles(files)
}

// register adds a node to the Secret, and returns the files of its pod by path once its director may start.
func register(ctx context.Context, c Cluster, v *Values, node string, reserved []netip.Prefix, s *site) (map[string][]byte, error) {
	for range maxConflicts {
		secret, r, err := readRecord(ctx, c, v)
		if err != nil {
			return nil, err
		}
		joins := r.joins(v, node)
		files, err := r.join(secret, v, node, reserved, s)
		if err != nil {
			return nil, err
		}
		err = c.SetSecret(ctx, v.Namespace, v.Secret, secret)
		if errors.Is(err, ErrConflict) {
			continue
		}
		if err == nil && joins && v.priorityMode() { // see [supervisor.replaceFile]
			poll(ctx, listingTimeout, func(ctx context.Context) bool {
				_, r, err := readRecord(ctx, c, v)
				return err == nil && r.listedByAll(v, node)
			})
		}
		return files, cmp.Or(err, ctx.Err())
	}
	return nil, ErrConflict
}

func readRecord(ctx context.Context, c Cluster, v *Values) (*Secret, record, error) {
	secret, err := c.Secret(ctx, v.Namespace, v.Secret)
	if err != nil {
		return nil, nil, err
	}
	r := make(record)
	if b := secret.Data[recordKey]; len(b) > 0 {
		if err := json.Unmarshal(b, &r); err != nil {
			return nil, nil, fmt.Errorf("%s in Secret %s: %w", recordKey, v.Secret, err)
		}
	}
	return secret, r, nil
}

func writeFiles(files map[string][]byte) (err error) {
	for path, content := range files {
		err = errors.Join(err, os.WriteFile(path, content, 0o600))
	}
	return err
}

// join adds what the pod on a node needs to the Secret, and returns its files by path.
func (r record) join(secret *Secret, v *Values, node string, reserved []netip.Prefix, s *site) (map[string][]byte, error) {
	if err := r.complete(v, reserved, s); err != nil {
		return nil, err
	}
	self := r[node]
	if len(self.Addresses) == 0 {
		return nil, fmt.Errorf("node %q is not one of the nodes of the chart, %v", node, v.Nodes)
	}
	st := start{Addresses: self.Addresses, DataDir: filepath.Join(dataDir, secret.UID), Leaving: !slices.Contains(v.Nodes, node)}
	self.Voters = v.Nodes
	r[node] = self
	r.forget(v, node)
	if len(secret.Data[clusterKey]) == 0 {
		key := make([]byte, 32)
		_, _ = rand.Read(key) // never fails
		secret.Data[clusterKey] = []byte(base64.StdEncoding.EncodeToString(key) + "\n")
	}
	secret.Data[recordKey] = marshal(r)
	return map[string][]byte{keyPath: secret.Data[clusterKey], startPath: marshal(st), directorPath: r.directorFile(v, node)}, nil
}

// directorFile returns the configuration of the director on a node; nil if it must not run.
func (r record) directorFile(v *Values, node string) []byte {
	if v.priorityMode() && !slices.Contains(v.Nodes, node) {
		return nil
	}
	type mapping = map[string]any
	var voters []mapping
	for _, name := range v.Nodes {
		voters = append(voters, mapping{"name": directorName(name), "address": r[name].Addresses[0]})
	}
	cluster := mapping{"name": directorName(node), "address": r[node].Addresses[0], "key_file": keyPath, "voters": voters, "lease": v.Lease}
	if v.priorityMode() {
		cluster["mode"] = "priority"
	}
	if r[node].Added {
		cluster["existing"] = true
	}
	return marshal(mapping{"director": mapping{"interface": linkName}, "cluster": cluster})
}

// directorName returns the name of a node, or a unique abbreviation if that is not a valid name of a director.
func directorName(node string) string {
	if len(node) <= maxNodeName && !strings.Contains(node, ".") {
		return node
	}
	host, _, _ := strings.Cut(node, ".")
	return fmt.Sprintf("%.*s-%.3x", maxNodeName-7, host, sha256.Sum256([]byte(node)))
}

func marshal(v any) []byte {
	b, err := json.MarshalIndent(v, "", " ")
	if err != nil {
		panic("pod: " + err.Error()) // the types of this package always encode
	}
	return b
}
