package balance

import "time"

const (
	// BridgeTime is how long requests wait after the servers of a pool have stopped accepting connections.
	BridgeTime = 2 * time.Second
	// outageRetryInterval is how often one of these requests tries the servers on behalf of all.
	outageRetryInterval = 50 * time.Millisecond
)

// Outage records that a request has found no server that accepts connections, beginning at a time. It returns until when requests should
// wait for one, which may be in the past.
func (p *Pool) Outage(began time.Duration) time.Duration {
	expected, allDown, lastSeen := false, true, int64(0)
	for i, s := range p.servers {
		if c := &p.config.Servers[i]; c.Weight > 0 || c.ReportedDown {
			expected, allDown = true, allDown && (s.down.Load() || c.ReportedDown)
			lastSeen = max(lastSeen, s.downSince.Load(), s.reportedSince.Load(), s.responses.last.Load())
		}
	}
	if !expected || p.config.FailClosed {
		return 0
	}
	if allDown {
		began = min(began, time.Duration(lastSeen))
	}
	until := int64(began + BridgeTime)
	if p.bridgedUntil.CompareAndSwap(0, until) {
		return time.Duration(until)
	}
	if known := p.bridgedUntil.Load(); known != 0 { // unless the outage has just ended
		until = min(until, known)
	}
	return time.Duration(until)
}

// RetryDue reports whether a request that waits after [Pool.Outage] should try again now.
func (p *Pool) RetryDue(now time.Duration) bool {
	next := p.nextRetry.Load()
	return p.bridgedUntil.Load() == 0 || int64(now) >= next && p.nextRetry.CompareAndSwap(next, int64(now+outageRetryInterval))
}

func (c *common) endOutage() {
	if c.bridgedUntil.Load() != 0 { // usually, no loop needs to write
		c.bridgedUntil.Store(0)
	}
}
