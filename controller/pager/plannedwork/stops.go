// Package plannedwork distinguishes planned work from failures, so that it does not page. It does not affect the verdict.
package plannedwork

import (
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/drover-lb/drover/cluster"
)

const (
	// MaxAbsence is how long a node that has announced its stop may stay away.
	MaxAbsence = 5 * time.Minute
	// returnGrace is how long the other programs of a host may take to start after its node is back.
	returnGrace = 30 * time.Second
	// startGrace is how long the problems of a new process are expected, if it has replaced the previous one between two observations.
	startGrace = 15 * time.Second
	// A daemon keeps restarting if it has started maxStarts times within startWindow, until it has run for MaxAbsence.
	maxStarts, startWindow = 4, 10 * time.Minute
)

// Node is a member of the cluster.
type Node struct {
	cluster.Member
	Restarting bool // its process has announced a restart
}

// history is what [Stops] knows about a node.
type history struct {
	Node
	until time.Time // of the absence that is expected; zero if none is
	back  time.Time // since when it runs again; zero while it is stopped
	// starts has the last times at which a new process was seen, at most maxStarts.
	starts []time.Time
}

// Stops remembers the nodes that have announced a stop. The zero value is ready for use, also by several goroutines.
type Stops struct {
	mu     sync.Mutex // guards what follows
	nodes  map[string]*history
	byHost map[netip.Addr][]*history
}

// Observe records the current members of the cluster.
func (s *Stops) Observe(nodes []Node, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	before := s.nodes
	s.nodes, s.byHost = make(map[string]*history, len(nodes)), make(map[netip.Addr][]*history, len(nodes))
	for _, n := range nodes {
		h := before[n.Name]
		if h == nil {
			h = &history{Node: n}
		}
		h.observe(n, now)
		s.nodes[n.Name], s.byHost[n.Address.Addr()] = h, append(s.byHost[n.Address.Addr()], h)
	}
}

func (h *history) observe(n Node, now time.Time) {
	replaced := n.Start != h.Start
	if replaced && h.Start != 0 && n.State == cluster.Alive {
		h.starts = append(h.starts[max(0, len(h.starts)-maxStarts+1):], now)
	}
	h.Node = n
	switch {
	case n.State == cluster.Left:
		h.until, h.back = n.Since.Add(MaxAbsence), time.Time{}
	case n.Restarting:
		if h.until.IsZero() || !h.back.IsZero() {
			h.until, h.back = now.Add(MaxAbsence), time.Time{}
		}
	case n.State != cluster.Alive:
		h.until, h.back = time.Time{}, time.Time{}
	case h.until.IsZero():
		if replaced {
			h.until, h.back = now.Add(startGrace), now
		}
	case h.back.IsZero():
		h.back = now
	case now.Sub(h.back) >= returnGrace:
		h.until, h.back = time.Time{}, time.Time{}
	}
}

// expected reports whether problems of the node follow from its announced stop.
func (h *history) expected(now time.Time) bool {
	return h != nil && now.Before(h.until) && !h.keepsRestarting(now)
}

func (h *history) keepsRestarting(now time.Time) bool {
	if len(h.starts) < maxStarts {
		return false
	}
	last := h.starts[maxStarts-1]
	return last.Sub(h.starts[0]) <= startWindow && now.Sub(last) < MaxAbsence
}

// Settle ends the grace period of the nodes that are back, once the site has no problems: their next one is a failure.
func (s *Stops) Settle() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, h := range s.nodes {
		if !h.back.IsZero() {
			h.until, h.back = time.Time{}, time.Time{}
		}
	}
}

// ExcusesNode reports whether a node has announced its stop less than [MaxAbsence] ago, and is not completely back.
func (s *Stops) ExcusesNode(name string, now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.nodes[name].expected(now)
}

// HasLostAgent reports whether the agent of a real server has been unreachable for [MaxAbsence]. Directors keep its last announcement, so
// a drain that it has requested would otherwise excuse the server forever.
func (s *Stops) HasLostAgent(name string, address netip.Addr, now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	lost := func(h *history) bool {
		return h.Role == cluster.RealServer && h.State == cluster.Failed && now.Sub(h.Since) >= MaxAbsence
	}
	if h := s.nodes[name]; h != nil {
		return lost(h)
	}
	return address.IsValid() && slices.ContainsFunc(s.byHost[address], lost)
}

// ExcusesServer is like [Stops.ExcusesNode] for a real server. Its agent decides; without one, all nodes with its address must agree.
func (s *Stops) ExcusesServer(name string, address netip.Addr, now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if h := s.nodes[name]; h != nil {
		return h.expected(now)
	}
	if !address.IsValid() {
		return false
	}
	all := len(s.byHost[address]) > 0
	for _, h := range s.byHost[address] {
		if h.Role == cluster.RealServer {
			return h.expected(now)
		}
		all = all && h.expected(now)
	}
	return all
}
