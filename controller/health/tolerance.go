package health

import "time"

// toleratedFault is how long wrong or late responses must last to mark a server down, if its service tolerates short faults. Weight 0 moves
// the new connections of a persistent client for good, while its established ones stay.
const toleratedFault = 6 * time.Second

// tolerates reports whether the server stays up although the last probe of t has failed. Closed ports, lost hosts and fences get no
// additional time.
func (t *target) tolerates() bool {
	h := &t.history
	switch {
	case !t.tolerant, t.track.State != Up, h.failures == 0:
		return false
	case h.rejected, t.fenced && h.silent, h.probed.Sub(h.failingSince) >= toleratedFault:
		return false
	case t.showsHost():
		return true
	}
	return !t.silent && h.unanswered < t.Check.Fall // an overloaded server drops some connections
}
