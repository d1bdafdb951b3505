package echo

import (
	"math/rand/v2"
	"net/netip"
	"time"
)

const (
	// Interval is the time between two calls of [Prober.Round].
	Interval = time.Second
	// MaxProbes limits the echoes of a node, and so the size of its report.
	MaxProbes = 256
	// returnTime is the time for which a round waits for its echoes.
	returnTime = 50 * time.Millisecond
	// steadyRate limits the echoes per round while their results do not change.
	steadyRate = 32
	// minPause is the number of rounds between two echoes to a target whose state does not change, for a node with few echoes.
	minPause = 2
	// serialBits is the number of low bits of a token that identify the echo. The others are the same for all, and random.
	serialBits = 12
)

// Pause returns the time between two echoes to a target whose state does not change, for a node with n echoes.
func Pause(n int) time.Duration { return Interval * time.Duration(max(minPause, n/steadyRate)) }

// Prober sends echoes and tracks their results. It is not safe for concurrent use. The zero value is ready, and opens its sockets for the
// first echo.
type Prober struct {
	wire   *wire
	tracks map[Target]*track
	round  uint64
	serial uint32
	// replies has what has arrived since the start of the last round, by token.
	replies map[uint32]arrival
	// returning has the gateways through which an echo has returned.
	returning map[netip.Addr]bool
}

// Trust allows echoes with equal source and destination through a gateway, because it has returned another one.
func (p *Prober) Trust(gateway netip.Addr) {
	if p.returning == nil || len(p.returning) > MaxProbes {
		p.returning = make(map[netip.Addr]bool)
	}
	p.returning[gateway] = true
}

// Round evaluates the echoes of the previous round, sends those that are due, and returns the results in the order of probes. It waits
// briefly for their return. Only the first [MaxProbes] are used.
func (p *Prober) Round(probes []Probe) ([]Result, error) {
	probes = probes[:min(len(probes), MaxProbes)]
	if len(probes) == 0 {
		p.Close()
		return nil, nil
	}
	if p.wire == nil {
		// The port is above the ephemeral ones, so that no socket has it.
		w, err := openWire(uint16(61000+rand.IntN(4000)), rand.Uint32()<<serialBits|1<<31)
		if err != nil {
			return nil, err
		}
		p.wire, p.replies = w, make(map[uint32]arrival)
	}
	p.round++
	p.wire.receive(p.replies)
	p.wire.expireNeighbours()
	routes := p.wire.currentRoutes()
	pause, changed := uint64(Pause(len(probes))/Interval), p.wire.changedLinks()
	tracks, results := make(map[Target]*track, len(probes)), make([]Result, 0, len(probes))
	for i := range probes {
		if tracks[probes[i].Target] != nil {
			continue
		}
		t := p.track(&probes[i])
		got := p.replies[t.token]
		if t.awaited {
			t.answeredBy = nil
		}
		if t.Exclusive && got.reply == answered {
			t.answeredBy = p.wire.addressesOf(got.sender, t.VIP.Addr())
		}
		t.settle(got.reply, p.round, pause)
		if t.verified && t.Kind != FirstHop {
			p.Trust(t.before)
		}
		p.send(t, routes, changed)
		tracks[t.Target], results = t, append(results, t.result())
	}
	p.tracks, p.replies = tracks, make(map[uint32]arrival)
	p.collect()
	return results, nil
}

// send sends an echo if it is due. changed has the indexes of the interfaces that have changed since the last round.
func (p *Prober) send(t *track, routes routeCache, changed map[int]bool) {
	now := path{route: p.wire.routeOf(&t.Probe, routes)}
	now.withheld = t.Kind == Gateway && !p.returning[now.gateway]
	if now != t.path || changed[now.link] {
		t.path = now
		t.startTrial()
	}
	switch {
	case !t.isDue(p.round):
	case now.withheld: // it counts as lost, like the others
		t.gateway, t.awaited = now.gateway, true
	default:
		t.gateway, t.awaited = p.wire.send(&t.Probe, t.token, routes)
	}
	t.age++
}

// collect waits for the echoes of this round. The socket then stops listening, unless an echo is late whose loss would be evidence.
func (p *Prober) collect() {
	for deadline := time.Now().Add(returnTime); ; {
		p.wire.receive(p.replies)
		late, important := false, false
		for _, t := range p.tracks {
			if t.awaited && p.replies[t.token].reply == missing {
				late, important = true, important || t.verified || t.losses < maxLosses || t.age%retryRounds == 1 || t.Kind == ToServer
			}
		}
		if !late || !p.wire.await(deadline) {
			p.wire.listen(p.wire.listens && important)
			return
		}
	}
}

// track returns the history of a probe. It discards a reply from a former responder.
func (p *Prober) track(probe *Probe) *track {
	t := p.tracks[probe.Target]
	if t == nil {
		t = &track{Probe: *probe, token: p.newToken()}
	}
	if t.Responder != probe.Responder {
		delete(p.replies, t.token)
	}
	t.update(probe)
	return t
}

func (p *Prober) newToken() uint32 {
next:
	for {
		p.serial = (p.serial + 1) % (1 << serialBits)
		for _, t := range p.tracks {
			if t.token == p.wire.prefix|p.serial {
				continue next
			}
		}
		return p.wire.prefix | p.serial
	}
}

// Close closes the sockets, and forgets all results.
func (p *Prober) Close() {
	if p.wire != nil {
		p.wire.close()
	}
	p.wire, p.tracks = nil, nil
}
