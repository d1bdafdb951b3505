package splice

import (
	"time"

	"github.com/drover-lb/drover/internal/directreturn"
	"github.com/drover-lb/drover/internal/host/tcpsockets"
)

// This file has how a forwarder follows its connections after the splice.

const (
	// queryInterval is how often a server's agent is asked about a connection, for every queryRate connections.
	queryInterval = time.Second
	queryRate     = 3000
	// startLimit is the time within which a server must have received what the distributor has read, and a client must have
	// acknowledged the first reply.
	startLimit = 15 * time.Second
)

// update applies a report of the server's agent.
func (w *forwarder) update(f *flow[forwarding], m *directreturn.Message, now time.Time) {
	r := &f.role
	r.reported = now
	if m.Received > r.latest.Received || m.Sent > r.latest.Sent || m.Kind == directreturn.Closed {
		r.latest.Received, r.latest.Sent, r.advanced, r.pending = m.Received, m.Sent, now, true
	}
	r.latest.Kind = directreturn.Progress
	w.refresh(f)
	// The client's packets on this host prove nothing: a client that gives up sends a FIN, and a director on the server's host takes a
	// shortcut.
	r.acknowledged = r.acknowledged || m.Reason != directreturn.RepliesLost && m.Sent > 0
	lost := m.Reason == directreturn.RepliesLost && !r.acknowledged
	switch {
	case r.acknowledged:
		r.latest.Reason = directreturn.None
	case lost && r.unacknowledged.IsZero():
		r.unacknowledged = now
	case lost && now.Sub(r.unacknowledged) >= lossLimit:
		r.latest.Reason = directreturn.RepliesLost
	}
	switch {
	case m.Kind == directreturn.Closed:
		w.finish(f, directreturn.Closed, now)
	case m.Kind == directreturn.Broken:
		w.abort(f, now)
	case lost && now.Sub(r.unacknowledged) >= startLimit:
		w.abort(f, now)
	case now.Sub(f.added) >= startLimit && f.lacks(r.latest.Received):
		w.abort(f, now)
	}
}

// lacks reports whether the server has not received all that the distributor's socket has acknowledged. That happens if the distributor
// is killed at the wrong moment, and the client will not repeat those bytes.
func (e *entry) lacks(received uint64) bool {
	return received < uint64(e.Acknowledged+e.SeqOffset-e.DistributorStart)
}

// sweep does the periodic work, and returns the ends of aborted connections that must be prompted to send a segment. This host answers
// that with a reset.
func (w *forwarder) sweep(sessions []*session, now time.Time) (tickle []tcpsockets.Flow) {
	interval := queryInterval * time.Duration(1+len(w.byID)/queryRate)
	out := map[string][]directreturn.Message{}
	var pending []*flow[forwarding]
	for _, f := range w.byID {
		r := &f.role
		switch age := now.Sub(f.over); {
		case f.over.IsZero():
			if now.Sub(r.queried) >= interval && w.supervise(f, 3*interval, now) {
				out[w.nodeOf(f)] = append(out[w.nodeOf(f)], directreturn.Message{Kind: directreturn.Query, ID: f.ID})
			}
		case r.resets > 0:
			r.resets--
			tickle = append(tickle, tcpsockets.Flow{From: f.Client.to(), To: f.Client.from()},
				tcpsockets.Flow{From: f.Upstream.from(), To: f.Upstream.to()})
			out[w.nodeOf(f)] = append(out[w.nodeOf(f)], directreturn.Message{Kind: directreturn.Release, ID: f.ID})
		case age > reportLimit, !r.pending && (age > linger || !w.hasEntry(f)):
			w.forget(f)
			continue
		case age > linger:
			w.removeEntry(f)
		}
		if r.session == nil && (r.pending || f.over.IsZero()) {
			w.handOver(f, sessions)
		}
		if r.pending {
			pending = append(pending, f)
		}
	}
	for a, s := range w.servers {
		if p := w.peers.byAddress[a]; p == nil {
			delete(w.servers, a)
		} else if s.silent(now) {
			out[p.name] = append(out[p.name], directreturn.Message{Kind: directreturn.Query})
		}
	}
	for node, list := range out {
		w.send(node, list...)
	}
	w.deliver(pending)
	return tickle
}

// supervise enforces the time limits of a flow, and reports whether to query it. If the reports are older than stale, the client's
// packets show whether the connection is idle.
func (w *forwarder) supervise(f *flow[forwarding], stale time.Duration, now time.Time) bool {
	r := &f.role
	r.queried = now
	w.refresh(f)
	idle := r.reported.Sub(r.advanced)
	if now.Sub(r.reported) > stale {
		idle = min(now.Sub(r.advanced), sinceBoot()-time.Duration(f.LastPacket))
	}
	replaced := f.State == void && sinceBoot()-time.Duration(f.LastPacket) > queryInterval // until then, the last report may still arrive
	if replaced || f.State == prepared && now.Sub(f.added) > decisionLimit || idle >= r.timeout {
		counted := f.State == active || r.session != nil
		w.abort(f, now)
		r.pending = counted
	}
	return f.State == active
}

// handOver passes a spliced flow to the newest process of its distributor.
func (w *forwarder) handOver(f *flow[forwarding], sessions []*session) {
	for i := len(sessions) - 1; i >= 0; i-- {
		s := sessions[i]
		if s.distributor != f.role.distributor {
			continue
		}
		w.refresh(f)
		n, ok := w.notes.read(&f.entry)
		if !ok || f.over.IsZero() && f.State != active {
			return
		}
		if s.conn.Send(directreturn.Message{Kind: directreturn.Adopt, ID: f.ID, Data: n.data}) == 1 {
			f.role.session, f.role.pending = s, f.role.latest.Kind != 0
		}
		return
	}
}

// deliver sends the pending reports of flows to their distributors. What a socket does not accept stays pending.
func (w *forwarder) deliver(list []*flow[forwarding]) {
	bySession := map[*session][]*flow[forwarding]{}
	for _, f := range list {
		if s := f.role.session; s != nil && f.role.pending {
			bySession[s] = append(bySession[s], f)
		}
	}
	for s, flows := range bySession {
		reports := make([]directreturn.Message, len(flows))
		for i, f := range flows {
			reports[i] = f.role.latest
			reports[i].ID = f.ID
		}
		for _, f := range flows[:s.conn.Send(reports...)] {
			f.role.pending = false
		}
	}
}
