package connrecovery

import (
	"net/netip"
	"sync"
	"time"

	"github.com/drover-lb/drover/cluster/gossip"
)

// completeness is what a director knows about its copy of the connections of the others.
type completeness struct {
	lost     time.Time // when it started, or got its first service; zero if it has caught up since
	outdated time.Time // likewise for persistent clients and UDP flows that move; it can be in the future
	received uint64    // entries of the transfer in progress
	silent   []string  // see [gossip.TableReport].SilentHolders
	exposed  time.Time // when one of them last had connections that no agent restores
}

func (c *completeness) complete() bool { return c.lost.IsZero() && c.outdated.IsZero() }

func (c *completeness) outdate(until time.Time) {
	if until.After(c.outdated) {
		c.outdated = until
	}
}

// catchUp records that the table has everything that has happened until a time.
func (c *completeness) catchUp(until time.Time) {
	for _, at := range []*time.Time{&c.lost, &c.outdated} {
		if !at.After(until) {
			*at = time.Time{}
		}
	}
}

// tableCopy shares a completeness between goroutines.
type tableCopy struct {
	changed func() // see Options.Changed

	mu    sync.Mutex
	state completeness
}

// update changes the completeness, and returns it.
func (t *tableCopy) update(f func(*completeness)) completeness {
	t.mu.Lock()
	before := t.state.complete()
	f(&t.state)
	after := t.state
	t.mu.Unlock()
	if after.complete() != before && t.changed != nil {
		t.changed()
	}
	return after
}

func (t *tableCopy) load() *completeness { return new(t.update(func(*completeness) {})) }

// Lacks reports whether connections may still be missing in the table, of a standby or after a takeover.
func (r *Recall) Lacks() bool { return r.o.Sync && (r.Recovering() || !r.copy.load().lost.IsZero()) }

// MissesConnections implements [controller.Witnesses].
func (r *Recall) MissesConnections() bool {
	c := r.copy.load()
	incomplete := !r.o.Sync || !c.lost.IsZero() || len(c.silent) > 0
	return incomplete && !r.o.Founding()
}

// Report returns the state of a table for the other directors; nil without synchronisation.
func (r *Recall) Report(t Table) *gossip.TableReport {
	if !r.o.Sync {
		return nil
	}
	sum, c := t.SummarizeConnections(), r.copy.load()
	out := &gossip.TableReport{Complete: c.complete(), Received: c.received, Dropped: sum.Dropped, Heartbeats: sum.Heartbeats,
		Busy: sum.Busy, SilentHolders: c.silent, Exposed: len(c.silent) > 0 && time.Since(c.exposed) < maxSilence}
	if !c.lost.IsZero() {
		out.Lacks, out.LeftSeconds = true, int64(max(sum.Longest-time.Since(c.lost), 0)/time.Minute+1)*60
	}
	for _, n := range sum.Active {
		out.WithoutAgent += n
	}
	if out.WithoutAgent == 0 {
		return out
	}
	seen := make(map[netip.Addr]bool)
	for _, n := range r.agentNodes() {
		for _, a := range n.agent.Addresses() {
			if !seen[a] && a.IsValid() {
				seen[a] = true
				out.WithoutAgent -= sum.Active[a]
			}
		}
	}
	return out
}
