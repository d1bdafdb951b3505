// Package poolmembers remembers the members of pools across restarts of a director, and forgets those that are gone.
package poolmembers

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"log/slog"
	"maps"
	"net/netip"
	"os"
	"slices"
	"sync"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/host/atomicfile"
	"github.com/drover-lb/drover/internal/wakeup"
)

// Memory stores the members of pools in a file. A stored member is remembered until the gossip has news of it or of its address. Other
// nodes never receive it, because they could not verify it.
type Memory struct {
	path    string
	node    *cluster.Node
	log     *slog.Logger
	changed chan struct{} // capacity 1

	mu         sync.Mutex // guards what follows
	remembered map[string]gossip.Agent
	current    map[string]gossip.Agent // known by gossip
}

// Open reads the file at path. Without a valid file, no member is remembered.
func Open(path string, node *cluster.Node, log *slog.Logger) *Memory {
	m := &Memory{path: path, node: node, log: log, changed: make(chan struct{}, 1)}
	content, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(content, &m.remembered)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		log.Warn("cannot read the stored members of pools; waiting for their agents", "path", path, "error", err)
		m.remembered = nil
	}
	maps.DeleteFunc(m.remembered, func(name string, a gossip.Agent) bool { return !cluster.ValidName(name) || !a.IsMember() })
	return m
}

// Update sets the members that the gossip knows, by name. records has the records of all agents. It does not wait for the disk.
func (m *Memory) Update(current map[string]gossip.Agent, records []cluster.Record) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.current = current
	if len(m.remembered) > 0 {
		m.dropOutdated(records)
	}
	wakeup.Signal(m.changed)
	if len(m.remembered)+len(current) == 0 { // a new director must not make the others drop their members
		gossip.RememberedRecord.Unpublish(m.node)
	} else if err := gossip.RememberedRecord.Publish(m.node, slices.Sorted(maps.Keys(m.remembered))); err != nil {
		m.log.Debug("failed to announce the remembered members", "error", err)
	}
}

// dropOutdated removes the remembered members that the gossip knows or has replaced. The caller must hold mu.
func (m *Memory) dropOutdated(records []cluster.Record) {
	taken := make(map[netip.Addr]bool)
	for _, r := range records {
		delete(m.remembered, r.Node)
		if a, ok := m.current[r.Node]; ok && r.State == cluster.Alive {
			for _, address := range a.Addresses() {
				taken[address] = true
			}
		}
	}
	maps.DeleteFunc(m.remembered, func(name string, a gossip.Agent) bool {
		return taken[a.Address] || taken[a.SecondAddress] || m.node.Removed(name, gossip.AgentRecord.Key())
	})
}

// Remembered returns the members that are only known from the file, by name. m may be nil.
func (m *Memory) Remembered() map[string]gossip.Agent {
	if m == nil {
		return nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return maps.Clone(m.remembered)
}

// encode returns the content of the file, without the reports of agents that would be outdated after a restart.
func (m *Memory) encode() []byte {
	all := make(map[string]gossip.Agent)
	m.mu.Lock()
	maps.Copy(all, m.remembered)
	maps.Copy(all, m.current)
	m.mu.Unlock()
	for name, a := range all {
		a.Down, a.Closed, a.Repairs, a.Foreign = nil, nil, nil, nil
		all[name] = a
	}
	content, _ := json.Marshal(all) // all of it was decoded from JSON
	return content
}

// Run writes the file whenever the members change, until ctx ends. It returns even if the disk stalls.
func (m *Memory) Run(ctx context.Context) {
	atomicfile.Mirror(ctx, m.path, m.changed, m.encode, func(err error) {
		m.log.Warn("cannot store the members of pools; retrying", "path", m.path, "error", err)
	})
}
