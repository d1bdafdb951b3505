package clientwatch

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/drover-lb/drover/cluster/echo"
	"github.com/drover-lb/drover/controller/observe/handshake"
	"github.com/drover-lb/drover/internal/problem"
)

// Traffic has ended together with the echoes if there were busyConnections in the busyWindow before their loss was noticed, and one of them
// in the last lossAge. Noticing it takes up to 7 s.
const (
	lossAge         = 10 * time.Second
	busyWindow      = 40 * time.Second
	busyConnections = 8
)

// checkGateway decides whether the gateway still works, although it no longer returns this director's datagrams: it forwards clients, or
// echoes to a VIP. A standby adopts the conclusion of the active director, so that it raises no alarm after a takeover.
func (c *pathCheck) checkGateway(own *echo.Result) {
	is4, key := own.VIP.Addr().Is4(), suspicionKey{c.name, own.Target}
	adopted := slices.ContainsFunc(c.directors, func(d peer) bool {
		r := d.lost(own.Target)
		return r != nil && r.Overruled && r.Gateway == own.Gateway
	})
	lasts := c.confirmed(key, lossLead, func(since time.Time) bool {
		return adopted || c.ledger.servedSince(since, func(a netip.AddrPort) bool { return a.Addr().Is4() == is4 })
	})
	c.unreturned[is4] = c.suspicions[key].overruled || lasts && slices.ContainsFunc(c.Results, func(r echo.Result) bool {
		return r.Kind == echo.ToVIP && r.State == echo.OK && r.VIP.Addr().Is4() == is4
	})
	if !c.unreturned[is4] {
		c.checkFirstHop(own, key)
	}
}

// checkFirstHop decides whether a gateway has merely stopped returning echoes, while no client shows that. It has if it still routes, and
// traffic did not end at that moment. A filter that drops everything at night looks the same, and so only causes a notice.
func (c *pathCheck) checkFirstHop(own *echo.Result, key suspicionKey) {
	vips := slices.DeleteFunc(c.heldVIPs(), func(a netip.Addr) bool { return a.Is4() != own.VIP.Addr().Is4() })
	x, returnsOthers := c.suspicions[key], false
	for i := range c.directors {
		if r := c.directors[i].result(own.Target); r != nil && r.Gateway == own.Gateway {
			x.interrupted, returnsOthers = x.interrupted || r.Interrupted, returnsOthers || r.State == echo.OK
		}
	}
	x.interrupted = x.interrupted || slices.ContainsFunc(vips, func(vip netip.Addr) bool { return c.ledger.busyUntil(vip, x.since) })
	c.suspicions[key] = x
	// UDP clients have no history, but their next datagram shows that they still arrive.
	udpEnded := slices.ContainsFunc(vips, func(vip netip.Addr) bool {
		last := c.ledger.datagrams[vip]
		c.needsDatagrams = c.needsDatagrams || c.index.servesUDP(vip) && last.Before(x.since)
		return last.After(x.since.Add(-lossAge)) && last.Before(x.since.Add(-lossLead))
	})
	hop := c.result(echo.FirstHopOf(own.VIP.Addr()))
	if x.interrupted || udpEnded || returnsOthers || hop == nil || hop.State != echo.OK {
		return
	}
	c.routing[own.Gateway] = true
	if len(vips) > 0 && c.now.Sub(x.since) >= pathGrace {
		c.problems = append(c.problems, problem.NotWatched.New(problem.Details{Text: c.name + " cannot verify the path of clients",
			Cause: describeLoss(c.name, own) + ", although it still routes packets",
			Fix:   "if the filters of the gateway have changed, test the service from outside"}))
	}
}

// inconclusive reports whether an echo is lost at a gateway that returns none, but still routes.
func (c *pathCheck) inconclusive(r *echo.Result) bool { return !r.Rerouted() && c.routing[r.Gateway] }

// busyUntil reports whether clients behind a gateway were regularly served at a VIP until the loss of an echo that was noticed at t.
func (l *ledger) busyUntil(vip netip.Addr, t time.Time) bool {
	n, last := 0, time.Time{}
	for a, e := range l.endpoints {
		for i := 0; a.Addr() == vip && i < len(e.history); i++ {
			if x := &e.history[i]; x.ok && !x.local && x.stage == handshake.Connect && x.start.After(t.Add(-busyWindow)) {
				n, last = n+1, later(last, x.start)
			}
		}
	}
	return n >= busyConnections && last.After(t.Add(-lossAge))
}

// markConclusions copies the conclusions of checkGateway in the last evaluation into the report of this director.
func (r *pathRules) markConclusions(self *peer) {
	for i := range self.Results {
		x := &self.Results[i]
		if s := r.suspicions[suspicionKey{self.name, x.Target}]; x.State == echo.Lost {
			x.Overruled, x.Interrupted = s.overruled, s.interrupted
		}
	}
}

// neverReturned reports whether the gateway of an agent's lost echo has returned no echo of this director. It may have stopped doing so
// before this process started, without any effect on clients.
func (s *site) neverReturned(r *echo.Result) bool {
	own := s.result(echo.GatewayOf(r.VIP.Addr()))
	return own != nil && !r.Rerouted() && own.Gateway == r.Gateway && (own.State == echo.Pending || own.State == echo.Unverified)
}

// seemsFiltered reports whether no echo has ever reached an anycast VIP, although the same gateway routes another one.
func (c *pathCheck) seemsFiltered(r *echo.Result, states map[netip.Addr]echo.State) bool {
	vip := r.VIP.Addr()
	if r.Kind != echo.ToVIP || !c.index.anycast[vip] || states[vip] != echo.Unverified || c.servedByOthers(r.Target) {
		return false
	}
	return slices.ContainsFunc(c.Results, func(o echo.Result) bool {
		return o.Kind == echo.ToVIP && o.State == echo.OK && o.Gateway == r.Gateway && c.index.anycast[o.VIP.Addr()]
	})
}

// checkUnwatched adds a notice for the paths of this director's VIPs whose echoes have never returned, or are lost without an effect.
func (c *pathCheck) checkUnwatched() {
	var paths, filtered []string
	states := c.paths()
	add := func(node string, r *echo.Result) {
		vip := r.VIP.Addr()
		blind := r.State == echo.Unverified || c.suspicions[suspicionKey{vip.String(), r.Target}].overruled
		if !blind || !c.held[vip] || r.Mirrored || !c.confirmed(suspicionKey{problem.NotWatched.Code + node, r.Target}, standbyGrace, never) {
			return
		}
		switch {
		case c.seemsFiltered(r, states):
			filtered = append(filtered, vip.String())
		case r.Kind == echo.ToVIP && r.Gateway.IsValid() && states[vip] != echo.OK:
			paths = append(paths, fmt.Sprintf("from gateway %s to %s", r.Gateway, vip))
		case r.Kind == echo.FromVIP && r.Gateway.IsValid():
			paths = append(paths, fmt.Sprintf("from %s to gateway %s", vip, r.Gateway))
		case r.Kind == echo.ToServer && c.index.spec.InSource(vip): // healthy nodes of Kubernetes return no such echoes
		case r.Kind == echo.ToServer && c.servingAt(vip, r.Server) != nil:
			paths = append(paths, "from other directors to "+r.Server.String())
		}
	}
	for _, p := range append(slices.Collect(maps.Values(c.agents)), &c.peer) {
		for i := range p.Results {
			add(p.name, &p.Results[i])
		}
	}
	if len(filtered) > 0 {
		slices.Sort(filtered)
		c.problems = append(c.problems, problem.NotWatched.New(problem.Details{
			Text:  "the router may filter the route to " + joinNames(slices.Compact(filtered)),
			Cause: "its echoes do not return, but those of another anycast VIP do",
			Fix:   `check the router's prefix list; see "Established, but no packets arrive" in examples/routers/README.md`}))
	}
	if len(paths) > 0 {
		slices.Sort(paths)
		c.problems = append(c.problems, problem.NotWatched.New(problem.Details{
			Text:  "the path " + joinNames(slices.Compact(paths)) + " is not watched",
			Cause: "its echoes do not return, as is usual with a stateful firewall", Fix: "monitor the service from outside"}))
	}
}
