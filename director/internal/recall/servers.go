package recall

import (
	"context"
	"net/netip"
	"time"

	"github.com/drover-lb/drover/internal/wakeup"
)

// serverPause is the pause after a reconciliation with some real servers, as a multiple of the time that it has spent in the kernel.
const serverPause = 10

// Ask requests the sockets of real servers, and returns the servers that have a live agent. It does not block.
//
// The other agents are asked once they are back: a server can pass its checks before gossip reports its return.
func (r *Recall) Ask(servers []netip.Addr) map[netip.Addr]bool {
	wanted := make(map[netip.Addr]bool, len(servers))
	for _, a := range servers {
		wanted[a] = true
	}
	found := make(map[netip.Addr]bool)
	nodes := r.knownAgents(wanted)
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, n := range nodes {
		for _, a := range n.agent.Addresses() {
			r.servers[a] = true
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
	repeated bool      // it is the second one
}

// followServers asks the agents that Ask has selected, until ctx ends. One that does not respond is asked again, and delays no other.
func (r *Recall) followServers(ctx context.Context, t Table) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-r.requested:
		}
		s := newSurvey(r, t)
		wanted := make(map[netip.Addr]selection)
		for r.askServers(ctx, s, wanted) && wakeup.Sleep(ctx, pollInterval) {
			s.collect()
			if !s.fresh {
				continue
			}
			began := time.Now()
			result := s.apply(ctx)
			wakeup.Sleep(ctx, serverPause*time.Since(began))
			for a, w := range wanted {
				if result.Added > 0 && !w.repeated { // they count once a second list has them
					wanted[a] = selection{since: time.Now(), repeated: true}
				}
			}
		}
	}
}

// askServers adds the selected servers to wanted and asks them. It reports whether a response is still expected.
func (r *Recall) askServers(ctx context.Context, s *survey, wanted map[netip.Addr]selection) bool {
	r.mu.Lock()
	for a := range r.servers {
		wanted[a] = selection{since: time.Now()}
	}
	clear(r.servers)
	r.mu.Unlock()
	selected := make(map[netip.Addr]bool, len(wanted))
	for a := range wanted {
		selected[a] = true
	}
	left := false
	for _, n := range r.knownAgents(selected) {
		since := wanted[n.agent.Address].since
		if time.Since(since) < moveLimit && (n.absent || len(s.ask(ctx, []node{n}, since)) > 0) {
			left = true
		}
	}
	return left
}
