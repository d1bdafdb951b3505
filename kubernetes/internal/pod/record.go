package pod

import (
	"cmp"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/conf/kubeconf"
)

// Keys in the Secret.
const (
	recordKey  = "record"
	clusterKey = "cluster.key"
)

const (
	linkName     = "lb0" // the director's interface
	maxNodeName  = 63    // of a director
	defaultLease = "1s"
)

// record is what the pods have agreed on. Names refer to nodes, and all lists are sorted.
type record struct {
	ID       string `json:"id"`       // names the data directory
	Revision int64  `json:"revision"` // increases with each change
	// Generation increases when the voters start a new election. Each director then discards its stored list of voters.
	Generation int64             `json:"generation"`
	Members    map[string]member `json:"members"`
	Voters     []string          `json:"voters"`    // in the files of the directors; each is a member
	InForce    []string          `json:"in_force"`  // after the last complete change; empty until this generation has elected a director
	Priority   bool              `json:"priority"`  // the mode
	HadThree   bool              `json:"had_three"` // voters, so only the value nodes can select mode priority
	Legacy     bool              `json:"legacy"`    // release 0.7 has installed the cluster

	Founder founder `json:"founder,omitzero"` // set from the restoration of a backup until the next generation

	// These are the last valid values.
	Lease           string `json:"lease"`
	WithoutMajority string `json:"without_majority"`
	Settings        string `json:"settings"`

	key []byte
}

// member is a node that has the addresses of a director.
type member struct {
	Addresses []netip.Addr `json:"addresses"`          // one for each family; directors talk to each other at the first
	Connected bool         `json:"connected,omitzero"` // its pod follows this record, and has connected to the network
	Votes     bool         `json:"votes,omitzero"`     // it may be in a list in force, so its director must run
	Lost      bool         `json:"lost,omitzero"`      // the active director has not reached it for lostAfter
	Blank     bool         `json:"blank,omitzero"`     // it votes, but its disk has no list of voters
	Retired   bool         `json:"retired,omitzero"`   // its pod has ended, and nodeSelector prevents another one
}

func newRecord() *record {
	key := make([]byte, 32)
	_, _ = rand.Read(key) // never fails
	return &record{ID: rand.Text(), Members: make(map[string]member), key: []byte(base64.StdEncoding.EncodeToString(key) + "\n")}
}

func parseRecord(s *Secret) (*record, error) {
	r := &record{key: s.Data[clusterKey]}
	if err := json.Unmarshal(s.Data[recordKey], r); err != nil {
		return nil, err
	}
	return r, r.validate()
}

func (r *record) validate() error {
	if r.Members == nil || len(r.key) == 0 || !filepath.IsLocal(r.ID) {
		return errors.New("it must have members, an id and a key")
	}
	for _, node := range slices.AppendSeq(slices.Clone(r.Voters), maps.Keys(r.Members)) {
		if len(r.Members[node].Addresses) == 0 {
			return fmt.Errorf("node %s has no address", node)
		}
	}
	return nil
}

// clone returns a copy. It shares the slices, which are only ever replaced.
func (r *record) clone() *record {
	out := *r
	out.Members = maps.Clone(r.Members)
	return &out
}

// restore returns the stored record, unless that was deleted or is from a backup. It then returns a copy of r, which the pod on a node
// has last seen. Spares restore a deleted record too, or they would found a second cluster while the voters cannot reach the API server.
func (r *record) restore(stored *record, node string) *record {
	deleted, outdated := stored.ID != r.ID && len(stored.Voters) == 0, stored.ID == r.ID && stored.Revision < r.Revision
	switch {
	case r.Members[node].Votes && (deleted || outdated):
		return r.clone()
	case deleted && len(r.Voters) > 0:
		out := r.clone()
		out.Revision = 0 // a spare reads less often, so the copy of a voter replaces this one
		return out
	}
	return stored
}

// members returns the members for which a condition is true.
func (r *record) members(condition func(node string) bool) []string {
	return filter(slices.Sorted(maps.Keys(r.Members)), condition)
}

func filter(nodes []string, condition func(node string) bool) []string {
	return slices.DeleteFunc(slices.Clone(nodes), func(node string) bool { return !condition(node) })
}

// edit changes a node if it is a member.
func (r *record) edit(node string, change func(*member)) {
	if m, ok := r.Members[node]; ok {
		change(&m)
		r.Members[node] = m
	}
}

// setVoters starts a change of the voters.
func (r *record) setVoters(nodes []string) {
	r.Voters = nodes
	for _, node := range nodes {
		r.edit(node, func(m *member) { m.Votes = true })
	}
}

// settle completes a change of the voters, which releases the former ones.
func (r *record) settle() {
	r.InForce, r.HadThree = r.Voters, r.HadThree || len(r.Voters) >= defaultVoters
	for node := range r.Members {
		r.edit(node, func(m *member) { m.Votes = slices.Contains(r.Voters, node) })
	}
}

// acceptValues copies the values that are valid, and returns an error about the others. All directors restart with them, so unlike a
// rolling update, a mistake would not end at the first one.
func (r *record) acceptValues(v *Values) error {
	trial := record{Lease: v.Lease, WithoutMajority: v.WithoutMajority, Voters: []string{"node"},
		Members: map[string]member{"node": {Addresses: []netip.Addr{netip.MustParseAddr("192.0.2.1")}}}}
	_, directorErr := spec.Parse("values", trial.directorFile("node", false))
	if directorErr == nil {
		r.Lease, r.WithoutMajority = v.Lease, v.WithoutMajority
	}
	_, settingsErr := ParseSettings(v.settings)
	if settingsErr == nil {
		settingsErr = kubeconf.Check("settings", []byte(v.settings))
		if settingsErr == nil || r.Settings == "" { // without earlier settings, nothing would be served
			r.Settings = v.settings
		}
	}
	if err := errors.Join(directorErr, settingsErr); err != nil {
		return fmt.Errorf("invalid values are ignored: %w", err)
	}
	return nil
}

type voter struct {
	Name    string     `json:"name"`
	Address netip.Addr `json:"address"`
}

func (r *record) voterList() (out []voter) {
	for _, node := range r.Voters {
		out = append(out, voter{directorName(node), r.Members[node].Addresses[0]})
	}
	return out
}

// directorFile returns the configuration of the director on a node. Unless existing is set, that director may found a cluster.
func (r *record) directorFile(node string, existing bool) []byte {
	type mapping = map[string]any
	cluster := mapping{"name": directorName(node), "address": r.Members[node].Addresses[0], "key_file": keyPath, "voters": r.voterList(),
		"lease": cmp.Or(r.Lease, defaultLease), "existing": existing}
	if r.Priority {
		cluster["mode"] = "priority"
	} else if r.WithoutMajority != "" {
		cluster["without_majority"] = r.WithoutMajority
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
