package clientwatch

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/echo"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/controller/observe/handshake"
)

// servedRecord has the services that have just served a client. A director only lists those at the VIPs of open incidents.
const servedRecord gossip.Record[[]Served] = "clients-served"

// recentAge is how long a served client is in [servedRecord]. It exceeds the usual time between two evaluations of the verdict.
const recentAge = 10 * time.Second

// Served is a service at which a client was served.
type Served struct {
	VIP     netip.Addr `json:"vip"`
	Port    uint16     `json:"port,omitempty"`
	Service string     `json:"service,omitempty"` // "" for a port without a service
	Remote  bool       `json:"remote,omitempty"`  // the client is behind a gateway
}

// recency has the last outcomes at an endpoint, also of clients that cannot vote.
type recency struct {
	served, servedRemote time.Time
	unanswered           time.Time
}

// add records an outcome. While requests remain unanswered, a handshake does not count.
func (r *recency) add(x *entry) {
	switch {
	case !x.ok && x.stage == handshake.Reply:
		*r = recency{unanswered: x.decided}
	case !x.ok:
	case x.stage == handshake.Reply, x.decided.Sub(r.unanswered) > historyAge:
		r.served = x.decided
		if !x.local {
			r.servedRemote = x.decided
		}
	}
}

// recentlyServed returns the services at some VIPs that have served a client within recentAge.
func (l *ledger) recentlyServed(vips map[netip.Addr]bool, now time.Time) (out []Served) {
	for _, a := range slices.SortedFunc(maps.Keys(l.endpoints), netip.AddrPort.Compare) {
		e := l.endpoints[a]
		if vips[a.Addr()] && now.Sub(e.recency.served) <= recentAge && len(out) < maxCounted {
			out = append(out, Served{VIP: a.Addr(), Port: a.Port(), Service: e.name(), Remote: now.Sub(e.recency.servedRemote) <= recentAge})
		}
	}
	return out
}

// shareServed publishes the evidence for the incidents that need a served client to end.
func (m *Monitor) shareServed(now time.Time) {
	awaited := make(map[netip.Addr]bool)
	for _, in := range gossip.IncidentsRecord.Of(m.o.Node, m.o.Node.Name()).List {
		for i := range in.Problems {
			if vip, err := netip.ParseAddr(in.Problems[i].VIP); err == nil && m.held[vip] {
				awaited[vip] = true
			}
		}
	}
	if len(awaited) == 0 {
		servedRecord.Unpublish(m.o.Node)
		return
	}
	m.logUnshared(servedRecord.Publish(m.o.Node, m.ledger.recentlyServed(awaited, now)))
}

// Recovery is the evidence that clients are served. The absence of a problem is none, because alarms need earlier clients or echoes.
type Recovery struct {
	Served []Served
	// Reachable has the VIPs to which an echo passes the gateway, and Replying those from which one does. No node has lost one, unless the
	// same echo to an anycast VIP returns at another director.
	Reachable, Replying map[netip.Addr]bool
}

// HasServed reports whether a client was just served at a VIP, by any service if service is "". If remote is set, only clients behind a
// gateway count.
func (r *Recovery) HasServed(vip netip.Addr, service string, remote bool) bool {
	return slices.ContainsFunc(r.Served, func(s Served) bool {
		matches := s.VIP == vip && (service == "" || service == s.Service)
		return matches && (s.Remote || !remote)
	})
}

// HasServedPort reports whether a client was just served at a port of a VIP.
//
// Remnant of 0.10: it names no port.
func (r *Recovery) HasServedPort(at netip.AddrPort) bool {
	return slices.ContainsFunc(r.Served, func(s Served) bool { return s.VIP == at.Addr() && (s.Port == at.Port() || s.Port == 0) })
}

// ReadRecovery returns the evidence in the records of the live nodes.
func ReadRecovery(n *cluster.Node) Recovery {
	var served []Served
	for _, list := range servedRecord.Alive(n) {
		served = append(served, list...)
	}
	var results []echo.Result
	for _, report := range echo.Record.Alive(n) {
		results = append(results, report.Results...)
	}
	return recoveryOf(served, results)
}

func recoveryOf(served []Served, results []echo.Result) Recovery {
	r := Recovery{Served: served, Reachable: make(map[netip.Addr]bool), Replying: make(map[netip.Addr]bool)}
	returned := make(map[echo.Target]bool) // at a director that serves the VIP
	for i := range results {
		x := &results[i]
		switch vip := x.VIP.Addr(); {
		case x.State != echo.OK || x.Mirrored:
		case x.Kind == echo.ToVIP: // agents only report the echoes from a VIP that they have lost
			r.Reachable[vip], r.Replying[vip], returned[x.Target] = true, true, true
		case x.Kind == echo.FromVIP:
			r.Replying[vip] = true
		}
	}
	for i := range results {
		x := &results[i]
		servedByOthers := !x.Mirrored && returned[x.Target] // the router may send this anycast echo to a director that does not answer
		if x.Kind == echo.ToVIP && x.State == echo.Lost && !servedByOthers {
			delete(r.Reachable, x.VIP.Addr())
		} else if x.Kind == echo.FromVIP && x.State != echo.OK {
			delete(r.Replying, x.VIP.Addr())
		}
	}
	return r
}
