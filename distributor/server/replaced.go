package server

import (
	"fmt"
	"maps"
	"os"
	"reflect"
	"slices"

	"github.com/drover-lb/drover/distributor/proxy"
	"github.com/drover-lb/drover/distributor/server/upgrade"
)

// This file has what the current process and the replaced ones exchange while they share the real servers.

// ownReport returns the connections and the waiting requests of this process.
func (s *site) ownReport() upgrade.Report {
	return upgrade.Report{PID: os.Getpid(), Active: s.activeConnections(), Awaited: s.proxy.Awaited(), Tunnels: s.proxy.Tunnels(),
		StopsOnNotice: true}
}

// revision identifies the file and the specification in effect.
func (s *site) revision() string {
	return fmt.Sprint(*s.loaded.Load(), s.distribution.Load().Version)
}

// countReplaced passes the connections of replaced processes to the proxy, and the state of this process to them. It reports whether there
// are such processes.
func (s *site) countReplaced() bool {
	r := s.reporter.reports.Load()
	if r == nil {
		return false
	}
	reports := r.Receive()
	active, tunnels := connectionsOfOthers(reports), map[string]int{}
	for i, x := range reports {
		for _, key := range x.Awaited { // their requests have waited longer, and would otherwise never get a place
			active[key]++
		}
		for key, n := range x.Tunnels {
			tunnels[key] += n
		}
		reports[i].Tunnels = nil // replaced processes accept no connections, so the notice can omit them
	}
	s.proxy.SetElsewhere(active)
	s.proxy.SetTunnelsElsewhere(tunnels)
	if len(reports) > 0 {
		own := upgrade.Report{PID: os.Getpid(), Active: s.activeConnections()}
		r.Publish(upgrade.Notice{PID: own.PID, Revision: s.revision(), Reports: append(reports, own), Decisions: s.proxy.Decisions()})
	}
	return len(reports) > 0
}

// connectionsOfOthers adds up the reports of all processes except this one.
func connectionsOfOthers(reports []upgrade.Report) map[string]int {
	active := map[string]int{}
	for _, x := range reports {
		if x.PID == os.Getpid() {
			continue
		}
		for key, n := range x.Active {
			active[key] += n
		}
	}
	return active
}

// follower applies the notices of the current process to a replaced one.
type follower struct {
	proxy    *proxy.Proxy
	revision string   // of the replaced process
	drained  []string // likewise

	active    map[string]int // as last applied
	decisions *proxy.Decisions
	differs   bool
}

// apply takes the latest notice, or nil if there is none.
func (f *follower) apply(n *upgrade.Notice) {
	var active map[string]int
	var decisions *proxy.Decisions
	differs := f.differs
	if n != nil {
		active, decisions = connectionsOfOthers(n.Reports), &n.Decisions
		differs = differs || n.Revision != f.revision || !slices.Equal(decisions.Drained, f.drained)
	}
	if differs != f.differs || !maps.Equal(active, f.active) || !reflect.DeepEqual(decisions, f.decisions) {
		f.active, f.decisions, f.differs = active, decisions, differs
		f.proxy.Follow(active, decisions, differs)
	}
}
