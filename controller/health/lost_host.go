package health

import (
	"slices"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/conf/checks"
)

// hostProbeInterval is the time between two probes of a host while neither its checks nor its agent show that it runs.
const hostProbeInterval = time.Second

// hostCheck asks the kernel of a real server for any reply at the port of the service. The checks of a service cannot show that a host is
// lost if they run a script, or use a port that a firewall blocks. It runs on demand, so its own intervals are long.
var hostCheck = spec.Check{Check: checks.Check{Kind: spec.CheckHost, Interval: 24 * time.Hour, Fast: 24 * time.Hour,
	Timeout: hostProbeInterval, Rise: 1, Fall: 1}, Path: spec.PathRIP}

// hostTargets returns the target of [hostCheck] for each real server; nil if the loss of a host has no effect of its own.
func (e *Engine) hostTargets(s *spec.Service, now time.Time) (out []*target) {
	if s.Resets() != spec.ResetIfLost {
		return nil
	}
	c := e.intern(&hostCheck)
	for j := range s.RealServers {
		key := targetKey{Check: c, Place: s.Place(c, spec.PathRIP, &s.RealServers[j].Destination)}
		out = append(out, e.target(key, now.Add(c.Interval)))
	}
	return out
}

// isLost reports whether the host of server j shows no sign of life, and schedules the next probe of the host if that is in doubt.
func (c *confirmation) isLost(j int) bool {
	svc := c.service
	agent, known := c.engine.known[svc.inputs[j].Key.Addr]
	heartbeats := known && !agent.Silent
	if heartbeats || slices.ContainsFunc(svc.targets[j], (*target).showsHost) {
		return false
	}
	if svc.hosts == nil {
		return true
	}
	host := svc.hosts[j]
	c.probedSince(host, host.history.probed.Add(hostProbeInterval))
	return !host.history.answered
}

// showsHost reports whether the last result of t proves that the host of its server runs.
func (t *target) showsHost() bool {
	return t.history.answered && t.Check.Kind != checks.ScriptKind && !t.Check.ReplyOptional
}

// lostSince returns the start of the probes of server j that its host has not answered.
func (c *confirmation) lostSince(j int) time.Time {
	var since time.Time
	for _, t := range c.service.targets[j] {
		since = later(since, t.history.unansweredSince)
	}
	if since.IsZero() { // only scripts, or the agent has fallen silent during the current probe
		return c.now
	}
	if hosts := c.service.hosts; hosts != nil { // a firewall may block the checks
		since = later(since, hosts[j].history.answeredAt)
	}
	return later(since, c.engine.roleChanged)
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// timeoutBeforeReset returns the timeout of the current probe of t. For a lost host, it ends when the reset is due, because a reset that
// misses a client's retransmission costs it as much time again. A handshake takes no longer than [hostProbeInterval].
func (t *target) timeoutBeforeReset() time.Duration {
	lost := t.track.State == Down && !t.history.unansweredSince.IsZero() && !t.late
	if !lost || !t.delaysReset || t.patient {
		return t.Check.Timeout
	}
	left := t.history.unansweredSince.Add(resetGrace).Sub(t.began)
	if left < -hostProbeInterval || !showsHandshake(t.Check) {
		return t.Check.Timeout
	}
	return min(t.Check.Timeout, max(left, hostProbeInterval))
}

// showsHandshake reports whether a check can distinguish a slow program from a lost host.
func showsHandshake(c *spec.Check) bool {
	switch c.Kind {
	case checks.ScriptKind, checks.UDP:
		return false
	case checks.DNS:
		return c.OverTCP()
	default:
		return true
	}
}
