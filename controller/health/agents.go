package health

import (
	"maps"
	"net/netip"
	"time"

	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/internal/conf/checks"
)

// Agent is the status that the agent of a real server reports, and whether its heartbeats arrive.
type Agent struct {
	// Down has the reasons why services of the host are down, by the text of their keys, such as "TCP 192.0.2.10:80".
	Down map[string]string
	// Late is set if heartbeats are overdue. The services of the host are then probed immediately, and the results count as usual, so that
	// their state is known by the time the agent counts as silent.
	Late bool
	// Silent is set if heartbeats have stopped. This alone does not mark a server down, but a single failed probe does.
	Silent bool
	// Fenced is set while a hung director on that host may block the VIPs, or forward their packets to other servers. Its services are probed
	// immediately, and a single timeout marks them down. Further ones do not confirm that, so established connections outlast the hang.
	// Passed probes may have reached another server, so they only bring it back to a service that is below its floor or quorum.
	Fenced bool
	// Slack is the delay with which heartbeats have arrived at times, for example on a busy host: replies to probes may be equally late.
	Slack time.Duration
}

// overdue reports whether an agent is late or silent.
func (a *Agent) overdue() bool { return a.Late || a.Silent }

// silentTimeout is the timeout of probes for servers with a silent agent, in addition to the agent's slack.
const silentTimeout = 150 * time.Millisecond

// SetAgents sets the status of the agents, by the addresses of their servers. Servers without an agent are not included. The map must not be
// modified later.
func (e *Engine) SetAgents(agents map[netip.Addr]Agent) {
	e.mu.Lock()
	same := maps.EqualFunc(e.agents, agents, func(a, b Agent) bool {
		return a.Late == b.Late && a.Silent == b.Silent && a.Fenced == b.Fenced && a.Slack == b.Slack && maps.Equal(a.Down, b.Down)
	})
	e.agents = agents
	e.agentsSet = e.agentsSet || !same
	e.mu.Unlock()
	if !same {
		e.signal()
	}
}

// updateAgents applies the status of the agents: affected services are evaluated, and servers whose agents have become silent, or report
// that a listener is back, are probed immediately.
func (e *Engine) updateAgents(agents map[netip.Addr]Agent, now time.Time) {
	if len(agents)+len(e.known) == 0 {
		return
	}
	for k, svc := range e.services {
		listener := ""
		for j := range svc.spec.RealServers {
			a := svc.spec.RealServers[j].Addr
			was, knew := e.known[a]
			is, knows := agents[a]
			heartbeatsChanged := was.Silent != is.Silent || knew != knows
			if heartbeatsChanged || !maps.Equal(was.Down, is.Down) || was.Fenced != is.Fenced {
				e.dirty[k] = true
			}
			if listener == "" && len(was.Down)+len(is.Down) > 0 {
				listener = svc.spec.ListenerKey()
			}
			listensAgain := was.Down[listener] != "" && is.Down[listener] == ""
			stopsListening := was.Down[listener] == "" && is.Down[listener] != ""
			for _, t := range svc.targets[j] {
				e.followAgent(t, &was, &is, now)
				// After a restart, a program may listen before it can serve, so a rare check must not miss that it was gone.
				if listensAgain || (stopsListening && t.Check.Interval > checks.DefaultInterval) {
					e.hurry(t, now)
				}
			}
		}
	}
	e.known = agents
	e.pacer.skipPause()
}

// followAgent applies the new status of an agent to a target on its host.
func (e *Engine) followAgent(t *target, was, is *Agent, now time.Time) {
	t.silent, t.fenced, t.slack = is.Silent, is.Fenced && !is.Silent, is.Slack
	newlyFenced := is.Fenced && !was.Fenced
	if is.Silent && !was.Silent {
		t.history.unansweredSince = time.Time{}
	}
	if newlyFenced || (is.overdue() && !was.overdue()) {
		e.hurry(t, now)
	}
	if newlyFenced || (is.Silent && !was.Silent) {
		e.press(t, now)
	}
}

// hurry starts a probe of a target now, unless one is running.
func (e *Engine) hurry(t *target, now time.Time) {
	if t.cancel != nil || t.polled != nil {
		return
	}
	t.awaited = true
	if t.due.After(now) {
		t.due = now
		e.reorder = true
	}
}

// press limits the time until the next result of a target: the total time of a running probe becomes that of a new one.
func (e *Engine) press(t *target, now time.Time) {
	switch end := t.began.Add(t.timeout()); {
	case t.cancel != nil:
		time.AfterFunc(end.Sub(now), t.cancel) // immediately if that time has passed
	case t.polled == nil:
		e.hurry(t, now)
	case end.Before(t.polled.Deadline):
		t.polled.Deadline = end
	}
}

// timeout returns the timeout of a probe. A silent agent shortens it until the server is down: only a probe with the configured timeout can
// confirm the failure, or show that the server is merely slow. A fence drops the handshake, so a check with a long timeout need not wait
// for longer than one with the default.
func (t *target) timeout() time.Duration {
	down := t.track.State == Down && t.history.silent
	if t.silent && !down && !t.slow {
		return min(t.Check.Timeout, silentTimeout+t.slack)
	}
	if t.fenced && !down && !t.patient {
		return min(t.Check.Timeout, checks.DefaultTimeout)
	}
	return t.timeoutBeforeReset()
}

// wasCutShort reports whether a probe got through a suspected fence, or to a host that seemed lost, and then had less than its timeout.
// Its result does not count.
func (t *target) wasCutShort(r *result, now time.Time) bool {
	shortened := t.fenced && !t.patient && t.Check.Timeout > checks.DefaultTimeout
	shortened = shortened || t.timeoutBeforeReset() < t.Check.Timeout
	return shortened && isStalled(r.err) && now.Sub(r.began) < t.Check.Timeout
}

// hostGone returns the reason for [healthcheck.CauseHostGone]. failure describes the failed check, and may be empty.
func hostGone(failure string) string {
	if failure == "" {
		return "its agent sends no heartbeats"
	}
	return "its agent sends no heartbeats, and " + failure
}

// withAgent combines the results of checks with what the agent of the server reports about the service with a listener key.
func (e *Engine) withAgent(listener string, addr netip.Addr, x finding, now time.Time) finding {
	a := e.known[addr]
	switch why := a.Down[listener]; {
	case why != "":
		if x.State != Down {
			x.Since = now
		}
		x.State, x.cause, x.Reason = Down, healthcheck.CauseNotListening, "its agent reports that "+why
	case a.Silent && x.State == Down && !reportedGone(x.cause): // x may be from the active director
		x.cause, x.Reason = healthcheck.CauseHostGone, hostGone(x.Reason)
	}
	return x
}
