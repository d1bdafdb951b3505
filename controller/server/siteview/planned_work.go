package siteview

import (
	"cmp"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/controller/pager/plannedwork"
)

// membersAge limits how often the events of a mass failure read the members of the cluster.
const membersAge = 100 * time.Millisecond

// plannedWork knows the drains and the announced stops of a site.
type plannedWork struct {
	stops plannedwork.Stops

	mu       sync.Mutex // guards what follows
	spec     *spec.Spec // with the members of pools
	services map[string]*spec.Service
	observed time.Time
}

func (w *plannedWork) setSpec(full *spec.Spec) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.spec, w.services = full, nil
}

// fullSpec returns the specification with the members of pools. It must not be modified.
func (w *plannedWork) fullSpec() *spec.Spec {
	w.mu.Lock()
	defer w.mu.Unlock()
	return cmp.Or(w.spec, new(spec.Spec))
}

// observe reads which nodes have announced a stop.
func (w *plannedWork) observe(node *cluster.Node, now time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if now.Sub(w.observed) < membersAge {
		return
	}
	w.observed = now
	restarts := make(map[string]uint64)
	for r, x := range gossip.RestartRecord.All(node) {
		if x.Begun {
			restarts[r.Node] = x.Start
		}
	}
	var nodes []plannedwork.Node
	for _, m := range node.Members() {
		start, begun := restarts[m.Name]
		nodes = append(nodes, plannedwork.Node{Member: m, Restarting: begun && start == m.Start})
	}
	w.stops.Observe(nodes, now)
}

// server returns a real server of a service; nil if there is none.
func (w *plannedWork) server(service, name string) *spec.RealServer {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.services == nil && w.spec != nil {
		w.services = make(map[string]*spec.Service, len(w.spec.Services))
		for i := range w.spec.Services {
			w.services[w.spec.Services[i].Name] = &w.spec.Services[i]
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

// expectsDown reports whether a real server is drained or on a host that has announced its stop. known is false if it has been removed.
func (s *Reader) expectsDown(service, name string) (expected, known bool) {
	w := &s.planned
	d, now := w.server(service, name), time.Now()
	address := netip.Addr{}
	if d != nil {
		address = d.Addr
	}
	w.observe(s.director.Node, now)
	if d != nil && d.Drain.On {
		return !d.Drain.ByAgent || !w.stops.HasLostAgent(name, address, now), true
	}
	return w.stops.ExcusesServer(name, address, now), d != nil
}
