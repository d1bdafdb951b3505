package siteview

import (
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/controller/pager/plannedwork"
	"github.com/drover-lb/drover/controller/specfeed"
)

// membersAge limits how often the events of a mass failure read the members of the cluster.
const membersAge = 100 * time.Millisecond

// PlannedWork knows the drains and the announced stops of a site. It is safe for concurrent use.
type PlannedWork struct {
	node   *cluster.Node
	served *specfeed.Feed
	stops  plannedwork.Stops

	mu       sync.Mutex // guards what follows
	indexed  *spec.Spec
	services map[string]*spec.Service // of indexed, by name
	observed time.Time
}

// NewPlannedWork returns the planned work that a node and the specifications in a feed show.
func NewPlannedWork(node *cluster.Node, feed *specfeed.Feed) *PlannedWork {
	return &PlannedWork{node: node, served: feed}
}

// fullSpec returns the specification with the members of pools. It must not be modified.
func (w *PlannedWork) fullSpec() *spec.Spec { return w.served.Load().Spec }

// observe reads which nodes have announced a stop.
func (w *PlannedWork) observe(now time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if now.Sub(w.observed) < membersAge {
		return
	}
	w.observed = now
	restarts := make(map[string]uint64)
	for r, x := range gossip.RestartRecord.All(w.node) {
		if x.Begun {
			restarts[r.Node] = x.Start
		}
	}
	var nodes []plannedwork.Node
	for _, m := range w.node.Members() {
		start, begun := restarts[m.Name]
		nodes = append(nodes, plannedwork.Node{Member: m, Restarting: begun && start == m.Start})
	}
	w.stops.Observe(nodes, now)
}

// server returns a real server of a service; nil if there is none.
func (w *PlannedWork) server(service, name string) *spec.RealServer {
	w.mu.Lock()
	defer w.mu.Unlock()
	if full := w.fullSpec(); full != w.indexed {
		w.indexed, w.services = full, make(map[string]*spec.Service, len(full.Services))
		for i := range full.Services {
			w.services[full.Services[i].Name] = &full.Services[i]
		}
	}
	s := w.services[service]
	if s == nil {
		return nil
	}
	if i := slices.IndexFunc(s.RealServers, func(d spec.RealServer) bool { return d.Name == name }); i >= 0 {
		return &s.RealServers[i]
	}
	return nil
}

// ExpectsDown reports whether a real server is drained or on a host that has announced its stop. known is false if it has been removed.
func (w *PlannedWork) ExpectsDown(service, name string) (expected, known bool) {
	d, now := w.server(service, name), time.Now()
	address := netip.Addr{}
	if d != nil {
		address = d.Addr
	}
	w.observe(now)
	if d != nil && d.Drain.On {
		return !d.Drain.ByAgent || !w.stops.HasLostAgent(name, address, now), true
	}
	return w.stops.ExcusesServer(name, address, now), d != nil
}
