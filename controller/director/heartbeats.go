package director

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"net/netip"
	"sync"
	"time"

	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/internal/wakeup"
)

const (
	// agentTTL is how long the last heartbeat of an agent is kept.
	agentTTL = time.Minute
	// maxAgents limits the number of tracked agents.
	maxAgents = 10000
	// restartGap is the interval between two heartbeats from which on the host is considered to have been down. After a shorter interval,
	// the heartbeat counts as late.
	restartGap = 2 * time.Second
	// slackTTL is how long an agent gets more time after one of its heartbeats was late.
	slackTTL = 5 * time.Minute
	// A heartbeat brings forward a check that is due within checkAhead, at most once in minCheckGap. Punctual agents then never let the
	// timer expire, which costs a wake-up. checkAhead exceeds the time by which a heartbeat may be late.
	checkAhead  = gossip.MinHeartbeatInterval / 3
	minCheckGap = gossip.MinHeartbeatInterval / 8
)

// lateAfter returns the time after the last heartbeat from which on an agent is late. A heartbeat that is slightly late or lost only costs
// one additional probe.
func (x *heartbeat) lateAfter() time.Duration { return x.Every() + x.Every()/4 }

// silentAfter returns the time after the last heartbeat from which on an agent is silent. By then two heartbeats are missing, which is
// reason enough to probe its services. On a busy machine, it is twice the interval before its last late heartbeat.
func (x *heartbeat) silentAfter() time.Duration { return max(x.Every()*2+x.Every()/20, 2*x.slack) }

// heartbeats receives the heartbeats of the agents on real servers, and passes them to the health checks.
type heartbeats struct {
	health *health.Engine
	check  chan struct{} // capacity 1: run must check the agents
	// join is called with the first heartbeat of an agent. If all directors restart before gossip has detected their failure, none of their
	// seeds knows the agents, and they would serve without real servers until the next periodic exchange.
	join func(name string, at netip.AddrPort)
	// recordedDown returns [gossip.Agent].Down of a node.
	recordedDown func(name string) map[string]string

	mu        sync.Mutex            // guards what follows
	agents    map[string]*heartbeat // by node
	ended     map[string]*heartbeat // likewise: recent ones with Last
	fenced    map[netip.Addr]bool   // see [Director.fencedHosts]
	nextCheck time.Time             // when run checks next; zero if it does not run, or waits for an agent
	lastCheck time.Time
	stalled   time.Time // when this process was last found to be starved of CPU, which makes heartbeats seem late
}

// checkStall returns whether this process was starved of CPU, and records it. Heartbeats may then have arrived without being read. The
// caller must hold mu.
func (b *heartbeats) checkStall(now time.Time) bool {
	if b.nextCheck.IsZero() || now.Sub(b.nextCheck) < gossip.MinHeartbeatInterval {
		return false
	}
	b.stalled = now
	return true
}

// heartbeat is the last heartbeat of an agent.
type heartbeat struct {
	gossip.Heartbeat
	text   []byte // of its message, without the time; see [gossip.CutSent]
	when   time.Time
	late   bool
	silent bool

	slack   time.Duration // interval before a late heartbeat that had counted as lost; 0 if there was none recently
	slackAt time.Time
}

// inheritSlack copies the slack of the previous heartbeat, and increases it if this one was later. Intervals that began before stalled do
// not count, because then this process was late.
func (x *heartbeat) inheritSlack(old *heartbeat, stalled time.Time) {
	if x.when.Sub(old.slackAt) < slackTTL {
		x.slack, x.slackAt = old.slack, old.slackAt
	}
	if after := x.when.Sub(old.when); after > old.silentAfter() && after < restartGap && !old.when.Before(stalled) {
		x.slack, x.slackAt = after, x.when
	}
}

func newHeartbeats(h *health.Engine, join func(string, netip.AddrPort), recordedDown func(string) map[string]string) *heartbeats {
	return &heartbeats{health: h, check: make(chan struct{}, 1), join: join, recordedDown: recordedDown,
		agents: map[string]*heartbeat{}, ended: map[string]*heartbeat{}}
}

// admit reports whether there is room for a heartbeat, and no newer one has just overtaken it: queued datagrams are delivered newest
// first. The time limit keeps an agent whose clock is set back from falling silent. The caller must hold mu.
func (b *heartbeats) admit(from string, x *heartbeat) bool {
	recent := func(old *heartbeat) bool { return x.when.Sub(old.when) < old.Every()/2 }
	maps.DeleteFunc(b.ended, func(_ string, old *heartbeat) bool { return !recent(old) })
	if old := cmp.Or(b.agents[from], b.ended[from]); old != nil {
		return x.Sent >= old.Sent || !recent(old)
	}
	return len(b.agents) < maxAgents
}

// decode returns the heartbeat in a message; nil if it is invalid. Most differ from the last one of their agent only in the time.
func (b *heartbeats) decode(from string, message []byte) *heartbeat {
	x := &heartbeat{when: time.Now()}
	text, sent := gossip.CutSent(message)
	b.mu.Lock()
	old := b.agents[from]
	b.mu.Unlock()
	if text != nil && old != nil && bytes.Equal(text, old.text) {
		x.Heartbeat = old.Heartbeat
		x.Sent = sent
	} else if json.Unmarshal(message, &x.Heartbeat) != nil || !x.Address.IsValid() {
		return nil
	}
	x.text = text
	return x
}

// receive processes a heartbeat.
func (b *heartbeats) receive(from string, message []byte) {
	now := b.decode(from, message)
	if now == nil {
		return
	}
	if now.DownInRecord {
		now.Down = b.recordedDown(from)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	old := b.agents[from]
	if !b.admit(from, now) {
		return
	}
	if now.Last {
		delete(b.agents, from)
		b.ended[from] = now
		b.passOn()
		return
	}
	b.checkStall(now.when)
	if old != nil {
		now.inheritSlack(old, b.stalled)
	} else {
		b.join(from, now.Gossip)
	}
	checkSoon := b.nextCheck.Sub(now.when) < checkAhead && now.when.Sub(b.lastCheck) >= minCheckGap
	if len(b.agents) == 0 || checkSoon {
		wakeup.Signal(b.check)
	}
	b.agents[from] = now
	if now.Load != nil && *now.Load >= 0 {
		b.health.SetLoad(now.Address, float64(*now.Load)/1000, now.when, now.Every())
		if now.SecondAddress.IsValid() {
			b.health.SetLoad(now.SecondAddress, float64(*now.Load)/1000, now.when, now.Every())
		}
	}
	if old == nil || old.late || old.slack != now.slack || old.Address != now.Address || old.SecondAddress != now.SecondAddress ||
		!maps.Equal(old.Down, now.Down) {
		b.passOn()
	}
}

// passOn passes the state of all agents to the health checks. The caller must hold mu.
func (b *heartbeats) passOn() {
	agents := make(map[netip.Addr]health.Agent, len(b.agents))
	newest := make(map[netip.Addr]time.Time, len(b.agents)) // a new host can have the address of a dead one
	for _, x := range b.agents {
		if x.when.Before(newest[x.Address]) {
			continue
		}
		newest[x.Address] = x.when
		agents[x.Address] = health.Agent{Down: x.Down, Late: x.late, Silent: x.silent, Slack: x.slack,
			Fenced: b.fenced[x.Address] || b.fenced[x.Gossip.Addr()]}
		if x.SecondAddress.IsValid() {
			agents[x.SecondAddress] = agents[x.Address]
		}
	}
	b.health.SetAgents(agents)
}

// setFenced sets the hosts whose real servers may be blocked by a fence.
func (b *heartbeats) setFenced(hosts map[netip.Addr]bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !maps.Equal(hosts, b.fenced) {
		b.fenced = hosts
		b.passOn()
	}
}

// run detects late and silent agents until ctx ends.
func (b *heartbeats) run(ctx context.Context) {
	for {
		var due <-chan time.Time
		if !b.pause() {
			due = time.After(time.Until(b.checkAgents(time.Now()))) // a timer that is reset would still wake the runtime at its old time
		}
		select {
		case <-ctx.Done():
			return
		case <-b.check:
		case <-due:
		}
	}
}

// pause suspends the checks if there are no agents, and reports whether it has done so.
func (b *heartbeats) pause() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.agents) > 0 {
		return false
	}
	b.nextCheck = time.Time{}
	return true
}

// checkAgents marks late and silent agents, unless this process was starved of CPU, and returns the time of the next check.
func (b *heartbeats) checkAgents(now time.Time) (next time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	defer func() { b.lastCheck, b.nextCheck = now, next }()
	if b.checkStall(now) {
		return now.Add(gossip.MinHeartbeatInterval)
	}
	changed := false
	wait := gossip.MinHeartbeatInterval // an agent that appears from now on cannot be late before that
	for name, x := range b.agents {
		age := now.Sub(x.when)
		if age > agentTTL {
			delete(b.agents, name)
			changed = true
			continue
		}
		lateIn, silentIn := x.lateAfter()-age, x.silentAfter()-age
		late, silent := lateIn <= 0, silentIn <= 0
		changed = changed || late != x.late || silent != x.silent
		x.late, x.silent = late, silent
		if !late {
			wait = min(wait, lateIn)
		} else if !silent {
			wait = min(wait, silentIn)
		}
	}
	if changed {
		b.passOn()
	}
	return now.Add(wait)
}
