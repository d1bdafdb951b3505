package split

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"slices"
	"sync"

	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/host/atomicfile"
	"github.com/drover-lb/drover/internal/wakeup"
)

// Memory has the facts that must survive a restart during a split.
type Memory struct {
	path    string
	log     *slog.Logger
	changed chan struct{} // capacity 1

	mu    sync.Mutex // guards facts
	facts facts
}

// facts is the content of the file. Its maps are not nil.
type facts struct {
	Peers    map[string]peer            `json:"peers,omitempty"` // only in mode priority
	Unleased map[string]gossip.Unleased `json:"unleased,omitempty"`
}

// peer is another director.
type peer struct {
	MACs     []string `json:"macs"`
	Priority uint8    `json:"priority,omitempty"` // 0: its release never concedes
	// Announces means that one of its announcements has arrived. Otherwise the network may answer ARP in its name, as clouds do.
	Announces bool `json:"announces,omitempty"`
}

// OpenMemory reads the file at path. Without a valid file, it starts empty. If path is "", nothing is stored.
func OpenMemory(path string, log *slog.Logger) *Memory {
	m := &Memory{path: path, log: log, changed: make(chan struct{}, 1)}
	var stored facts
	content, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(content, &stored)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		log.Warn("cannot read the stored addresses of the other directors; waiting for their announcements", "path", path, "error", err)
		stored = facts{}
	}
	m.facts = facts{Peers: make(map[string]peer), Unleased: make(map[string]gossip.Unleased)}
	maps.Copy(m.facts.Peers, stored.Peers)
	for group, u := range stored.Unleased {
		m.facts.Unleased[group] = gossip.Unleased{At: u.At}
	}
	return m
}

// Run writes the file after each change, until ctx ends.
func (m *Memory) Run(ctx context.Context) {
	if m.path == "" {
		return
	}
	encode := func() []byte {
		content, _ := json.Marshal(m.snapshot()) // only a clock beyond the year 9999 could fail
		return content
	}
	atomicfile.Mirror(ctx, m.path, m.changed, encode, func(err error) {
		m.log.Warn("cannot store the state for resolving a split brain; retrying", "path", m.path, "error", err)
	})
}

func (m *Memory) snapshot() facts {
	m.mu.Lock()
	defer m.mu.Unlock()
	return facts{maps.Clone(m.facts.Peers), maps.Clone(m.facts.Unleased)}
}

// update changes the facts without waiting for the disk.
func (m *Memory) update(change func(*facts)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	change(&m.facts)
	wakeup.Signal(m.changed)
}

// Owner returns the other director in mode priority that has a hardware address; "" if there is none.
func (m *Memory) Owner(mac string) string {
	m.mu.Lock()
	defer m.mu.Unlock()
	for name, p := range m.facts.Peers {
		if slices.Contains(p.MACs, mac) {
			return name
		}
	}
	return ""
}
