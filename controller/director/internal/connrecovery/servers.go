package connrecovery

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"github.com/drover-lb/drover/controller/conntable"
	"github.com/drover-lb/drover/internal/wakeup"
)

// Ask requests the sockets of real servers, and returns the servers that have a live agent. It does not block.
//
// The other agents are asked once they are back: a server can pass its checks before gossip reports its return.
func (r *Recall) Ask(servers []netip.Addr) map[netip.Addr]bool {
	return r.askFor(servers, conntable.Routine)
}

// Restore is like Ask for real servers whose connections the kernel has dropped or never got.
func (r *Recall) Restore(servers []netip.Addr) { r.askFor(servers, conntable.Returned) }

func (r *Recall) askFor(servers []netip.Addr, need conntable.Need) map[netip.Addr]bool {
	wanted := make(map[netip.Addr]bool, len(servers))
	for _, a := range servers {
		wanted[a] = true
	}
	found := make(map[netip.Addr]bool)
	nodes := slices.DeleteFunc(r.knownAgents(), func(n node) bool { return !wanted[n.agent.Address] && !wanted[n.agent.SecondAddress] })
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, n := range nodes {
		for _, a := range n.agent.Addresses() {
			r.servers[a] = max(r.servers[a], need)
			if !n.absent {
				found[a] = true
			}
		}
		wakeup.Signal(r.requested)
	}
	return found
}

// selection is the need for a list of a real server.
type selection struct {
	since    time.Time // the list must be newer
	need     conntable.Need
	repeated bool // it is the second one
}

// followServers asks the agents that Ask has selected, until ctx ends. One that does not respond is asked again, and delays no other.
func (r *Recall) followServers(ctx context.Context, t Table) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-r.requested:
		}
		r.surveyServers(ctx, t)
	}
}

func (r *Recall) surveyServers(ctx context.Context, t Table) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	s, wanted := newSurvey(ctx, r, t, false), make(map[netip.Addr]selection)
	for needed := time.Now(); time.Since(needed) < maxAuditDelay && ctx.Err() == nil; wakeup.Sleep(ctx, pollInterval) {
		busy := s.settle()
		result, _ := s.take() // an event has reported the error
		for a, w := range wanted {
			if result.Added > 0 && !w.repeated && w.need == conntable.Routine { // they count once a second list has them
				wanted[a] = selection{since: time.Now(), repeated: true}
			}
		}
		if r.askServers(s, wanted) {
			needed = time.Now()
		} else if !busy && !s.settle() {
			return
		}
	}
}

// askServers adds the selected servers to wanted and asks them. It reports whether a response is still expected.
func (r *Recall) askServers(s *survey, wanted map[netip.Addr]selection) (left bool) {
	r.mu.Lock()
	for a, need := range r.servers {
		if w := wanted[a]; need >= w.need { // otherwise two lists follow anyway
			wanted[a] = selection{since: time.Now(), need: need}
		}
	}
	clear(r.servers)
	r.mu.Unlock()
	for _, n := range r.knownAgents() {
		w, selected := wanted[n.agent.Address]
		switch {
		case !selected:
		case time.Since(w.since) > moveLimit && time.Since(s.of(n).progress) > moveLimit:
			for _, a := range n.agent.Addresses() {
				delete(wanted, a)
			}
		case n.absent || len(s.ask([]node{n}, w.since, w.need)) > 0:
			left = true
		case w.need != conntable.Routine:
			wanted[n.agent.Address], left = selection{since: time.Now(), repeated: true}, true
		}
	}
	return left
}
