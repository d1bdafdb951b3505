package clientwatch

import (
	"net/netip"
	"slices"
	"time"

	"github.com/drover-lb/drover/controller/observe/handshake"
	"github.com/drover-lb/drover/ipvs"
)

// A real server is convicted only by comparison: serverQuorum clients have failed there since its last success, over at least
// serverSpan, while as many were served by other servers.
const (
	serverQuorum = 5
	serverSpan   = 2500 * time.Millisecond
	// maxStreak limits the failures that are kept for a server. They do not expire with the history, because a scheduler such as wlc sends
	// few connections to a server whose handshakes hang.
	maxStreak = 40
	streakAge = 10 * time.Minute
	// avoidedAge is how long a conviction lasts after the last failure if the scheduler avoids the server, so that it cannot prove a repair.
	avoidedAge = 30 * time.Second
)

// server has the evidence for one real server of an endpoint, by stage.
type server [handshake.Stages]struct {
	streak []entry // failures, at most one for each voter and scan
	// Starts of the last successes. The success of a local client proves nothing about clients behind a gateway.
	served, servedRemote time.Time
}

func (s *server) add(x *entry) {
	t := &s[x.stage]
	if x.ok {
		t.served = later(t.served, x.start)
		if !x.local {
			t.servedRemote = later(t.servedRemote, x.start)
		}
		return
	}
	sameScan := 0
	for i := range t.streak {
		if old := &t.streak[i]; old.start.Equal(x.start) {
			sameScan++
			if old.voter() == x.voter() || sameScan == serverQuorum {
				return
			}
		}
	}
	if len(t.streak) == maxStreak {
		t.streak = slices.Delete(t.streak, 0, 1)
	}
	t.streak = append(t.streak, *x)
}

// superseded reports whether the server has served a comparable client since a failure.
func (s *server) superseded(x *entry) bool {
	t := &s[x.stage]
	return !x.start.After(t.servedRemote) || x.local && !x.start.After(t.served)
}

// flow identifies a connection.
type flow struct{ client, vip netip.AddrPort }

// unplaced returns the connections whose real servers were not looked up yet, and whether any of them has failed.
func (l *ledger) unplaced() (flows map[flow]ipvs.DestKey, failed bool) {
	flows = make(map[flow]ipvs.DestKey)
	for _, e := range l.endpoints {
		for i := len(e.history) - 1; e.service != nil && i >= 0 && e.history[i].placement == unsought; i-- {
			flows[flow{e.history[i].client, e.addr}] = ipvs.DestKey{}
			failed = failed || !e.history[i].ok
		}
	}
	return flows, failed
}

// place records the real servers of the connections from unplaced. complete is set if the whole table was read.
func (l *ledger) place(flows map[flow]ipvs.DestKey, halfOpen map[flow]bool, complete bool) {
	for _, e := range l.endpoints {
		for i := range e.history {
			x := &e.history[i]
			if e.service == nil || x.placement != unsought {
				continue
			}
			switch x.server = flows[flow{x.client, e.addr}]; {
			case x.server.Addr.IsValid():
				x.placement = forwarded
				l.attribute(e, x, halfOpen[flow{x.client, e.addr}])
			case complete:
				x.placement = missing
			default:
				x.placement = unknown
			}
		}
	}
}

func (l *ledger) attribute(e *endpoint, x *entry, halfOpen bool) {
	if e.serving[x.server] == nil && e.service.Port == 0 { // the real servers of a service with several ports have none
		x.server.Port = 0
	}
	d := e.serving[x.server]
	if d == nil || x.ignored {
		return
	}
	x.repeated = x.repeated || halfOpen && d.Forward == ipvs.Masq
	l.counts.add(e, d.Name, x)
	if e.servers[x.server] == nil {
		e.servers[x.server] = new(server)
	}
	e.servers[x.server].add(x)
}

// conviction is a real server that fails its clients while others serve.
type conviction struct {
	failures
	server ipvs.DestKey
	stage  handshake.Stage
	others int // clients that other servers have served meanwhile
	// avoided is set if the scheduler has sent it no clients lately.
	avoided bool
}

// convictions returns the convicted servers of a stage.
func (e *endpoint) convictions(stage handshake.Stage, now time.Time) (out []conviction) {
	quorum := min(serverQuorum, e.quorum(stage))
	var blocked map[voter]bool
	for k, s := range e.servers {
		t := &s[stage]
		t.streak = slices.DeleteFunc(t.streak, func(x entry) bool { return s.superseded(&x) || now.Sub(x.decided) > streakAge })
		if len(t.streak) < minConnections || !beyondChance(stage, len(t.streak), len(t.streak)) {
			continue
		}
		if blocked == nil {
			blocked = e.blockedVoters(stage)
		}
		c := conviction{server: k, stage: stage}
		for i := range t.streak {
			if !blocked[t.streak[i].voter()] {
				c.add(&t.streak[i])
			}
		}
		if len(c.voters) < quorum || len(c.connections) < minConnections || c.last.Sub(c.first) < serverSpan {
			continue
		}
		c.others = e.servedElsewhere(&c)
		c.avoided = e.recoveredSince(c.decided, stage, max(recoveredSuccesses, 4*len(e.serving)), now)
		if c.others >= quorum && (!c.avoided || now.Sub(c.decided) < avoidedAge) {
			out = append(out, c)
		}
	}
	slices.SortFunc(out, func(a, b conviction) int { return a.server.Compare(b.server) })
	return out
}

// blockedVoters returns the clients that also fail at servers that work, and have not been served since: the fault is their own.
func (e *endpoint) blockedVoters(stage handshake.Stage) map[voter]bool {
	out := make(map[voter]bool)
	served, _ := e.successes(stage)
	for i := range e.history {
		x := &e.history[i]
		if s := e.servers[x.server]; s != nil && !x.ok && x.stage == stage && s.superseded(x) && x.start.After(served[x.voter()]) {
			out[x.voter()] = true
		}
	}
	return out
}

// servedElsewhere counts the clients that other servers have served between the first and the last failure. After an outage of all
// servers, there are none.
func (e *endpoint) servedElsewhere(c *conviction) int {
	voters := make(map[voter]bool)
	for i := range e.history {
		x := &e.history[i]
		elsewhere := x.placement == forwarded && x.server != c.server && (!x.local || !c.remote)
		if x.ok && x.stage == c.stage && elsewhere && x.start.After(c.first) && x.start.Before(c.last) {
			voters[x.voter()] = true
		}
	}
	return len(voters)
}

// serverServedSince reports whether a real server has served a client of a VIP through a gateway since t.
func (l *ledger) serverServedSince(t time.Time, vip, addr netip.Addr) bool {
	for a, e := range l.endpoints {
		if a.Addr() != vip {
			continue
		}
		for k, s := range e.servers {
			if k.Addr == addr && s[handshake.Connect].servedRemote.After(t) {
				return true
			}
		}
	}
	return false
}
