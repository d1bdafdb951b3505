package proxy

import "time"

// An HTTP/1 client that has left looks like one that has only closed its sending side, until data for it causes a reset.
const (
	// probeInterval is how often a client that has closed its side is checked while it waits for its response.
	probeInterval = 2 * time.Second
	// abandonAfter is the pause in the response to such a client after which the server is notified.
	abandonAfter = 3 * time.Second
	// statusLineStart is the beginning of every response.
	statusLineStart = "HTTP/1.1 "
)

// probe finds out whether the client has left, by sending one byte of its response in advance. Once the response has begun, its data has
// the same effect; if that pauses, the server gets the end of the client's stream instead.
func (d *http1Downstream) probe() {
	x := d.current
	d.Expire(probeInterval)
	switch {
	case !x.responding && int(x.probed) < len(statusLineStart):
		d.Write([]byte{statusLineStart[x.probed]})
		x.probed++
	case x.responding && !d.Blocked() && d.w.Now()-max(x.trip.active, d.LastSent()) >= abandonAfter:
		x.trip.abandon()
	}
}

// dropInShortage ends the request of a client that has closed its side after waiting, if others wait for its file descriptors. The backlog
// of the listener is then a queue too.
func (d *http1Downstream) dropInShortage() {
	x := d.current
	if !d.w.Starved() || x.trip.up == nil || x.responding {
		return
	}
	waited := d.w.Now() - x.trip.dialed
	if x.trip.dialed-d.opened < queueInterval { // the request has arrived with its connection
		waited = d.Unanswered()
	}
	if waited >= halfClosedWait {
		x.roundTripFailed(failure{cause: causeNoResources})
	}
}
