package incident

import (
	"maps"
	"slices"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/gossip"
)

// peer is the record of another director.
type peer struct {
	gossip.Incidents
	alive bool
}

// desk has all state of one director about incidents. It reads no clock, and is not safe for concurrent use.
type desk struct {
	ledger  *ledger
	tracker *tracker
	courier *courier
	peers   map[string]peer
	sender  string // as of the last evaluation
	stalled bool
	// restored is when the file was read; zero once an evaluation has shown whether its ends are still true.
	restored time.Time
}

func newDesk(self string, sinks Sinks) *desk {
	l := newLedger(self)
	return &desk{ledger: l, tracker: newTracker(l), courier: newCourier(l, sinks)}
}

// receive merges the records of the other directors. Those of a director that may be cut off only count while this one may be, too.
func (d *desk) receive(peers map[string]peer, now time.Time) {
	d.peers = peers
	for _, name := range slices.Sorted(maps.Keys(peers)) {
		for _, in := range peers[name].List {
			if !in.Tentative || d.tracker.vacant {
				d.ledger.merge(in, now)
			}
		}
	}
	d.ledger.trim(now)
	d.chooseSinks()
}

// evaluate processes an evaluation of the site.
func (d *desk) evaluate(s *Site) {
	d.stalled, d.sender = false, d.chooseSender(s.Cluster)
	d.chooseSinks()
	for _, p := range d.peers {
		if p.alive {
			d.tracker.learnOnsets(p.Planned)
		}
	}
	r := following
	if d.sender == d.ledger.self {
		r = sending
	}
	d.tracker.step(s, r)
	if !s.Starting {
		d.restored = time.Time{}
	}
}

// stall records that the site cannot be evaluated.
func (d *desk) stall() { d.stalled, d.tracker.served = true, servedSince{} }

// chooseSender returns the director that decides about incidents: the one that is active for the first group, or otherwise the first live
// one. One that cannot evaluate the site does not count.
func (d *desk) chooseSender(c *api.Cluster) string {
	if len(c.Groups) == 0 {
		return d.ledger.self
	}
	if active := c.Groups[0].Active; active != "" && !d.peers[active].Stalled {
		return active
	}
	first := d.ledger.self
	for i := range c.Members {
		m := &c.Members[i]
		if m.Role == cluster.Director.String() && m.State == cluster.Alive.String() && !d.peers[m.Name].Stalled {
			first = min(first, m.Name)
		}
	}
	return first
}

// chooseSinks selects the sinks of the sender, or those of all directors if it has none.
func (d *desk) chooseSinks() {
	own := d.ownSinks()
	d.ledger.sinks = d.peers[d.sender].Sinks
	if d.sender == d.ledger.self {
		d.ledger.sinks = own
	}
	if len(d.ledger.sinks) > 0 {
		return
	}
	d.ledger.sinks = own
	for _, p := range d.peers {
		d.ledger.sinks = union(d.ledger.sinks, p.Sinks)
	}
}

func (d *desk) ownSinks() []string { return slices.Sorted(maps.Keys(d.courier.sinks.IncidentSinks())) }

// standbysBefore counts the live directors with a lower name that match, apart from the sender.
func (d *desk) standbysBefore(match func(peer) bool) (n int) {
	for name, p := range d.peers {
		isStandby := p.alive && name != d.sender
		if isStandby && name < d.ledger.self && match(p) {
			n++
		}
	}
	return n
}

// deliver queues the messages that are due, and reports whether any are still undelivered.
func (d *desk) deliver(now time.Time) (busy bool) { return d.courier.deliver(now, d) }

// turn implements [schedule].
func (d *desk) turn(sink string) time.Duration {
	switch {
	case d.sender == d.ledger.self:
		return handoverDelay
	case d.standbysBefore(func(p peer) bool { return slices.Contains(p.Sinks, sink) }) == 0:
		return relayDelay
	}
	return 2 * relayDelay
}

// delay implements [schedule]. An end is left to the directors whose beginning may have arrived, since each may have its own recipient.
func (d *desk) delay(sink string, in *incident) time.Duration {
	willEnd := func(r receipt) bool { return r.NeedsEnd() && r.Sink == sink && d.peers[r.Director].alive }
	switch ended := !in.IsOpen(); {
	case ended && receiptOf(in, sink, d.ledger.self).NeedsEnd():
		return 0
	case ended && slices.ContainsFunc(in.Receipts, willEnd):
		return max(relayDelay, d.turn(sink))
	case in.Author == d.ledger.self:
		return 0
	}
	return d.turn(sink)
}

// holds implements [schedule].
func (d *desk) holds(in *incident, now time.Time) bool {
	if in.IsOpen() {
		return d.tracker.served.disproves(in, d.sender)
	}
	starting := now.Sub(d.restored) < maxHeldAtStart
	return now.Sub(in.Ended) < maxHeld && (starting || d.tracker.hasReturned(in))
}

// record returns what this director publishes.
func (d *desk) record() gossip.Incidents {
	r := gossip.Incidents{Sinks: d.ownSinks(), Planned: d.tracker.plannedOnsets(), Stalled: d.stalled}
	for _, in := range d.ledger.sorted() {
		r.List = append(r.List, *in)
	}
	return r
}
