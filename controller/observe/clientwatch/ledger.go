package clientwatch

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/controller/observe/handshake"
	"github.com/drover-lb/drover/internal/health/outcome"
	"github.com/drover-lb/drover/ipvs"
)

const (
	// historyAge is how long outcomes are kept. Their rate is limited by [handshake.Watcher].
	historyAge = time.Minute
	// knownAge is how long a client can vote after it was last served.
	knownAge = time.Hour
	// An endpoint remembers maxKnown clients. Once all together have maxAllKnown, it only grows to minKnown.
	maxKnown, maxAllKnown, minKnown = 1024, 16384, 32
	// maxEndpoints limits the watched ports of all VIPs, and maxUnlisted the ports of one VIP that are in a range or have no service.
	maxEndpoints, maxUnlisted = 2048, 16
)

// voter identifies a client: by its address, or for IPv6 by its /64, because a host can use any number of addresses there.
type voter netip.Addr

func voterOf(client netip.Addr) voter {
	if client.Is4() {
		return voter(client)
	}
	return voter(netip.PrefixFrom(client, 64).Masked().Addr())
}

// client is a voter that was served.
type client struct {
	served  time.Time
	replied bool // it has passed [handshake.Reply], so it votes on that stage, too
	adopted bool // only another director has served it; if this one shared it, too, it would never expire
}

// placement is what the kernel's table shows about a connection.
type placement uint8

const (
	unsought  placement = iota // the table was not read since the outcome
	unknown                    // the table was not read completely
	missing                    // IPVS has not forwarded it
	forwarded                  // to entry.server
)

// entry is an outcome in the history of an endpoint.
type entry struct {
	client         netip.AddrPort
	server         ipvs.DestKey
	start, decided time.Time
	stage          handshake.Stage
	ok             bool
	repeated       bool // the SYN was not reset: the client has retransmitted it, or a director with NAT has seen no reset
	local          bool // the client is in a subnet of this director, so its packets pass no gateway
	ignored        bool // a failure of a client that cannot vote
	placement      placement
}

func (e *entry) voter() voter { return voterOf(e.client.Addr()) }

// endpoint has the evidence for one TCP port of a VIP.
type endpoint struct {
	addr    netip.AddrPort
	service *spec.Service // nil if the specification has none for it
	listed  bool          // the specification has this port by itself
	known   map[voter]client
	history []entry // ordered by decided
	total   uint64  // completed handshakes
	tally   tally
	recency recency
	// steppedBack is when routers began to prefer another director; zero if they do not.
	steppedBack time.Time
	// lastSeen is when the last connection of a voter was decided, and lastRate the number of handshakes in the history when its silence
	// was noticed.
	lastSeen time.Time
	lastRate int
	// lastRemote is the start of the last handshake that a client completed through a gateway.
	lastRemote time.Time

	// The following fields are only used with a service.

	serving map[ipvs.DestKey]*spec.RealServer // nil: must be calculated
	results *health.Service                   // from which serving was calculated
	shrunk  time.Time                         // when a server last stopped serving, or none served
	servers map[ipvs.DestKey]*server

	alarms [handshake.Stages]time.Time // when the condition was last met; zero without an alarm
}

// name returns the name of the service; "" if there is none.
func (e *endpoint) name() string {
	if e.service == nil {
		return ""
	}
	return e.service.Name
}

// ledger has the evidence for the VIPs that this director serves.
type ledger struct {
	index     *index
	endpoints map[netip.AddrPort]*endpoint
	allKnown  int
	recent    outcome.History
	// remote has the VIPs that have ever had clients, and whether any of them was behind a gateway.
	remote map[netip.Addr]bool
	// attempted is set once a client behind a gateway has retransmitted a SYN.
	attempted bool
	// datagrams has the time of the last UDP datagram that IPVS has forwarded from behind a gateway, by VIP.
	datagrams map[netip.Addr]time.Time
	counts    counters
	activity  map[audience]activity
	// acknowledged has the last time at which a client behind a gateway made progress on an established connection, by VIP in doubt.
	acknowledged map[netip.Addr]time.Time
	expected     map[netip.Addr]expectation
}

func newLedger() *ledger {
	return &ledger{index: newIndex(&spec.Spec{}), endpoints: make(map[netip.AddrPort]*endpoint), remote: make(map[netip.Addr]bool),
		datagrams: make(map[netip.Addr]time.Time), counts: make(counters),
		activity: make(map[audience]activity), expected: make(map[netip.Addr]expectation), acknowledged: make(map[netip.Addr]time.Time)}
}

// setIndex applies a new specification. The evidence for a port is discarded if its service is removed. A service that takes
// over a port, or is renamed, must serve its known clients.
func (l *ledger) setIndex(x *index) {
	l.index = x
	for a, e := range l.endpoints {
		old := e.name()
		e.service, e.results = x.service(a), nil
		if _, isVIP := x.anycast[a.Addr()]; e.service == nil && (old != "" || !isVIP || !x.open(a.Addr())) {
			delete(l.endpoints, a)
		} else if e.service != nil {
			e.listed = slices.Contains(listedPorts(e.service), a.Port())
		}
	}
	for a := range l.remote {
		if _, listed := x.anycast[a]; !listed {
			delete(l.remote, a)
			delete(l.datagrams, a)
		}
	}
	maps.DeleteFunc(l.expected, func(a netip.Addr, _ expectation) bool { _, listed := x.anycast[a]; return !listed })
	l.counts.prune(x.spec)
}

// endpoint returns the endpoint at an address; nil if it is not watched. A port that is not listed is only added once it has served.
func (l *ledger) endpoint(a netip.AddrPort, served bool) *endpoint {
	if e := l.endpoints[a]; e != nil {
		return e
	}
	svc := l.index.service(a)
	listed := svc != nil && slices.Contains(listedPorts(svc), a.Port())
	if !listed {
		if !served || svc == nil && !l.index.open(a.Addr()) {
			return nil
		}
		l.evictUnlisted(a.Addr())
	}
	if len(l.endpoints) >= maxEndpoints {
		return nil
	}
	e := &endpoint{addr: a, service: svc, listed: listed, known: make(map[voter]client), servers: make(map[ipvs.DestKey]*server)}
	l.endpoints[a] = e
	return e
}

// evictUnlisted makes room for another unlisted port of a VIP, at the expense of the least used one.
func (l *ledger) evictUnlisted(vip netip.Addr) {
	var least *endpoint
	n := 0
	for a, e := range l.endpoints {
		if a.Addr() != vip || e.listed {
			continue
		}
		n++
		if least == nil || e.total < least.total {
			least = e
		}
	}
	if n >= maxUnlisted {
		delete(l.endpoints, least.addr)
	}
}

// add records an outcome, and reports whether its client has just become known.
func (l *ledger) add(o *handshake.Outcome, local bool, now time.Time) (added bool) {
	e := l.endpoint(o.VIP, o.OK)
	if e == nil {
		return false
	}
	x := entry{client: o.Client, start: o.Start, decided: now, stage: o.Stage, ok: o.OK, repeated: o.Repeated, local: local}
	c, known := e.known[x.voter()]
	x.ignored = !o.OK && (!known || !e.canVote(c, o))
	l.attempted = l.attempted || o.Repeated && !local
	l.counts.add(e, "", &x)
	e.recency.add(&x)
	counted := e.tally.add(&x, known && (o.Stage == handshake.Connect || c.replied))
	l.recent.Add(outcome.Subject{Kind: stageKinds[o.Stage], Address: e.addr}, counted, now)
	if o.OK {
		l.remember(e, x.voter(), client{served: now, replied: c.replied || o.Stage == handshake.Reply})
	}
	if o.OK && o.Stage == handshake.Connect {
		e.total++
		l.markServed(o.VIP.Addr(), local, now)
		l.remote[o.VIP.Addr()] = l.remote[o.VIP.Addr()] || !local
		if !local {
			e.lastRemote = later(e.lastRemote, o.Start)
		}
	}
	if !x.ignored {
		e.lastSeen, e.lastRate = now, 0
	}
	if !x.ignored || len(e.known) == 0 && o.Repeated {
		e.history = append(e.history, x)
	}
	return o.OK && !known
}

// canVote reports whether the failure of a known client counts. The ports of a range open and close by design, so a reset there does not.
func (e *endpoint) canVote(c client, o *handshake.Outcome) bool {
	if o.Stage == handshake.Reply {
		return c.replied
	}
	return o.Repeated || e.listed || e.service == nil
}

// remember adds or updates a known client. At the limits, it replaces an arbitrary one.
func (l *ledger) remember(e *endpoint, v voter, c client) {
	if _, known := e.known[v]; !known {
		if len(e.known) >= maxKnown || l.allKnown >= maxAllKnown && len(e.known) >= minKnown {
			for old := range e.known {
				delete(e.known, old)
				break
			}
		} else {
			l.allKnown++
		}
	}
	e.known[v] = c
}

// followRoute forgets the clients from before routers began to prefer another director, as no later ones would end their alarm. Clients
// that still arrive here count.
func (e *endpoint) followRoute(steppedBack bool, now time.Time) {
	const routerDelay = time.Second
	if !steppedBack {
		e.steppedBack = time.Time{}
		return
	}
	if e.steppedBack.IsZero() {
		e.steppedBack = now
	}
	e.history = slices.DeleteFunc(e.history, func(x entry) bool { return x.start.Sub(e.steppedBack) < routerDelay })
	if len(e.history) == 0 {
		e.alarms, e.lastSeen = [handshake.Stages]time.Time{}, time.Time{}
	}
}

// update discards old outcomes and those for VIPs that this director no longer serves, and follows the real servers in service.
func (l *ledger) update(held map[netip.Addr]bool, view health.View, now time.Time) {
	for a, e := range l.endpoints {
		if !held[a.Addr()] {
			e.history, e.alarms, e.lastSeen = nil, [handshake.Stages]time.Time{}, time.Time{}
			clear(e.servers)
			continue
		}
		old, _ := slices.BinarySearchFunc(e.history, now.Add(-historyAge), func(x entry, t time.Time) int { return x.decided.Compare(t) })
		e.history = e.history[old:]
		if len(e.history) == 0 {
			e.history = nil
		}
		if e.service != nil {
			e.followServers(view, now)
		}
	}
}

func (e *endpoint) followServers(view health.View, now time.Time) {
	if results := view[e.service.Key]; results == nil || results != e.results {
		serving := servingOf(e.service, view)
		for k := range e.serving {
			if serving[k] == nil {
				e.shrunk = now
				delete(e.servers, k)
			}
		}
		e.serving, e.results = serving, results
	}
	if len(e.serving) == 0 {
		e.shrunk = now
	}
}

// forget removes the clients that were not served for a long time. A service keeps them during an alarm, which must not end that way.
func (l *ledger) forget(now time.Time) {
	maps.DeleteFunc(l.activity, func(_ audience, x activity) bool { return now.Sub(x.last) > servedAge })
	l.allKnown = 0
	for a, e := range l.endpoints {
		if !e.listed || e.alarms == [handshake.Stages]time.Time{} {
			maps.DeleteFunc(e.known, func(_ voter, c client) bool { return now.Sub(c.served) > knownAge })
		}
		l.allKnown += len(e.known)
		if len(e.known) == 0 && len(e.history) == 0 && e.service != nil { // see usedPorts
			delete(l.endpoints, a)
		}
	}
}

// servedSince reports whether a client has completed a handshake through a gateway since t, at an endpoint that satisfies match.
func (l *ledger) servedSince(t time.Time, match func(netip.AddrPort) bool) bool {
	for a, e := range l.endpoints {
		if match(a) && e.lastRemote.After(t) {
			return true
		}
	}
	return false
}

// servesOtherPort reports whether a client has passed a stage since t, at another port of the VIP of an endpoint.
func (l *ledger) servesOtherPort(e *endpoint, stage handshake.Stage, t time.Time) bool {
	served := func(x entry) bool { return x.ok && x.stage == stage && x.start.After(t) }
	for a, other := range l.endpoints {
		if other != e && a.Addr() == e.addr.Addr() && slices.ContainsFunc(other.history, served) {
			return true
		}
	}
	return false
}

// onlyLocal reports whether a VIP has had clients, but never one behind a gateway.
func (l *ledger) onlyLocal(vip netip.Addr) bool {
	remote, used := l.remote[vip]
	return used && !remote
}

// hasRoutedClients reports whether clients behind a gateway have been served, or have tried to connect.
func (l *ledger) hasRoutedClients() bool {
	return l.attempted || slices.Contains(slices.Collect(maps.Values(l.remote)), true)
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
