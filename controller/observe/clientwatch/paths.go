package clientwatch

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster/echo"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/problem"
	"github.com/drover-lb/drover/ipvs"
)

const (
	// pathGrace is how long a conclusion from echoes must last. Reports of different nodes arrive at different times, and clients get the
	// chance to overrule it.
	pathGrace = 3 * time.Second
	// standbyGrace is longer, because it compares two directors whose echoes return at different times after a repair.
	standbyGrace = 5 * time.Second
	// lossLead is how long an echo has at least been missing when it counts as lost.
	lossLead = 2 * time.Second
)

func (p *peer) process() string { return p.name + "/" + strconv.FormatUint(p.start, 10) }

// suspicionKey identifies a conclusion from the echo of a node.
type suspicionKey struct {
	node string
	echo.Target
}

type suspicion struct {
	since time.Time
	// overruled is set once clients were served on the path. It stays set until the echo returns, so that the night raises no alarm.
	overruled bool
	// interrupted is set if the traffic of clients ended when the echo of kind Gateway was lost.
	interrupted bool
}

// pathRules turns lost echoes into problems.
type pathRules struct {
	ledger *ledger
	// suspicions has the results of the last evaluation.
	suspicions map[suspicionKey]suspicion
	// needsServers is set if a suspicion can be overruled by looking up the real servers of connections.
	needsServers bool
	// needsDatagrams is the same for the entries of UDP clients.
	needsDatagrams bool
	// doubted has the VIPs whose established connections must be sampled.
	doubted map[netip.Addr]bool
}

// pathCheck is one evaluation.
type pathCheck struct {
	*site
	*pathRules
	previous map[suspicionKey]suspicion
	now      time.Time
	// unreturned has the families, by Is4, whose gateway no longer returns echoes although it forwards clients.
	unreturned map[bool]bool
	// routing has the gateways that no longer return echoes although they still route, while no client shows whether that matters.
	routing  map[netip.Addr]bool
	problems []problem.Problem
}

// evaluate appends to the problems that follow from handshakes.
func (r *pathRules) evaluate(s *site, problems []problem.Problem, now time.Time) []problem.Problem {
	c := pathCheck{site: s, pathRules: r, previous: r.suspicions, now: now, unreturned: make(map[bool]bool),
		routing: make(map[netip.Addr]bool), problems: problems}
	r.suspicions, r.needsServers, r.needsDatagrams = make(map[suspicionKey]suspicion), false, false
	r.doubted = make(map[netip.Addr]bool)
	c.expectClients()
	echoed, gatewayLost := make(map[netip.Addr]bool), false // a large site only has echoes for some VIPs
	for _, x := range s.Results {
		echoed[x.VIP.Addr()] = true
		gatewayLost = gatewayLost || x.Kind == echo.Gateway && x.State == echo.Lost
		if x.Kind == echo.Gateway && x.State == echo.Lost && !x.Rerouted() {
			c.checkGateway(&x)
		}
	}
	lostFrom := s.lostByAgents()
	for _, vip := range s.heldVIPs() {
		if echoed[vip] || gatewayLost {
			c.checkVIP(vip)
		}
		if lostFrom[vip] {
			c.checkAgents(vip)
		}
		c.checkPorts(vip)
		c.checkTakeover(vip)
	}
	maps.DeleteFunc(r.ledger.acknowledged, func(vip netip.Addr, _ time.Time) bool { return !r.doubted[vip] })
	c.checkSorryServers()
	c.checkUnwatched()
	for i := range s.directors {
		c.checkStandbyGateway(&s.directors[i])
		c.checkStandbyServers(&s.directors[i])
	}
	return c.problems
}

// confirmed records a suspicion, and reports whether it has lasted long enough. served reports whether clients have used the path since a
// time.
func (c *pathCheck) confirmed(k suspicionKey, grace time.Duration, served func(since time.Time) bool) bool {
	x, ok := c.previous[k]
	if !ok {
		x.since = c.now
	}
	x.overruled = x.overruled || served(x.since.Add(-lossLead))
	c.suspicions[k] = x
	return !x.overruled && c.now.Sub(x.since) >= grace
}

func never(time.Time) bool { return false }

// explained reports whether an echo is lost only because the gateway returns none.
func (c *pathCheck) explained(r *echo.Result) bool {
	return !r.Rerouted() && c.unreturned[r.VIP.Addr().Is4()]
}

// add adds a problem of a VIP. It does not affect clients that need no gateway.
func (c *pathCheck) add(vip netip.Addr, p problem.Problem) {
	p.VIP = vip.String()
	if c.ledger.onlyLocal(vip) {
		p.Severity = problem.Notice
	} else if p.Severity == problem.Critical && c.now.Sub(c.ledger.acknowledged[vip]) < servedAge {
		p.Severity, p.Total, p.Summary = problem.Degraded, false, "echoes are lost"
		p.AllClients = false
		p.Text = fmt.Sprintf("new connections to %s may fail, although established ones work", vip)
	}
	c.problems = append(c.problems, p)
}

// describeLoss returns the evidence of a lost echo through the gateway.
func describeLoss(node string, r *echo.Result) string {
	switch {
	case !r.Gateway.IsValid():
		return node + " has no default route"
	case r.Rerouted():
		return fmt.Sprintf("the gateway of %s has changed from %s to %s, which does not return its echoes", node, r.Before, r.Gateway)
	case r.Kind == echo.FromVIP:
		return fmt.Sprintf("gateway %s no longer returns the echoes that %s sends from %s", r.Gateway, node, r.VIP.Addr())
	}
	return fmt.Sprintf("gateway %s no longer returns the echoes of %s", r.Gateway, node)
}

func fixLoss(node string, r *echo.Result) string {
	if r.Rerouted() && r.Before.IsValid() {
		return fmt.Sprintf("on %s: ip route replace default via %s", node, r.Before)
	}
	if !r.Gateway.IsValid() {
		return "add a default route on " + node
	}
	return fmt.Sprintf("check the gateway and its filters, and the ARP entry and firewall on %s", node)
}

// checkVIP evaluates the echoes to and from a VIP. It reports only the first problem.
func (c *pathCheck) checkVIP(vip netip.Addr) {
	var found []problem.Problem
	suspect := func(r *echo.Result, p problem.Problem) {
		if !c.inconclusive(r) && c.confirmedAt(vip, r) {
			found = append(found, p)
		}
	}
	if r := c.lost(echo.GatewayOf(vip)); r != nil && !r.Gateway.IsValid() && c.Filters && vip.Is4() {
		suspect(r, problem.VIPUnreachable.New(problem.Details{Total: true,
			Text:  fmt.Sprintf("%s drops the clients of %s", c.name, vip),
			Cause: describeLoss(c.name, r) + ", and its rp_filter drops packets from sources without a route", Fix: fixLoss(c.name, r)}))
	}
	ports := 0
	for i := range c.Results {
		r := &c.Results[i]
		if r.Kind != echo.ToVIP || r.VIP.Addr() != vip {
			continue
		}
		ports++
		if name := c.bypassedBy(r); name != "" {
			suspect(r, problem.VIPBypassed.New(problem.Details{Server: name,
				Text:  fmt.Sprintf("clients of %s bypass %s", vip, c.name),
				Cause: fmt.Sprintf("real server %s answers the echoes that %s sends to the VIP through gateway %s", name, c.name, r.Gateway),
				Fix: fmt.Sprintf("run drover doctor on %s, which must not answer ARP for the VIP, and check the gateway's ARP entry or route",
					name)}))
		} else if cause, fix := c.whyUnreachable(r); cause != "" {
			suspect(r, problem.VIPUnreachable.New(problem.Details{Cause: cause, Fix: fix,
				Text: fmt.Sprintf("%s cannot be reached through the gateway", echoSubject(r.VIP))}))
		}
	}
	total := len(found) >= ports
	if r := c.lost(fromVIP(vip)); r != nil {
		suspect(r, problem.ReturnPath.New(problem.Details{Total: true,
			Text: fmt.Sprintf("replies from %s do not pass the gateway", vip), Cause: describeLoss(c.name, r), Fix: fixLoss(c.name, r)}))
	}
	if len(found) > 0 {
		found[0].Total = found[0].Total || total
		c.add(vip, found[0])
	}
}

// bypassedBy returns the name of the real server in service that receives an echo to a VIP straight from the gateway; "" if there is none.
// It then serves the clients, too.
func (s *site) bypassedBy(r *echo.Result) string {
	for _, a := range r.AnsweredBy {
		if d := s.servingAt(r.VIP.Addr(), a); d != nil && d.Forward != ipvs.Masq {
			return d.Name
		}
	}
	return ""
}

// confirmedAt is like confirmed, for an echo of this director that tests the path to or from a VIP.
func (c *pathCheck) confirmedAt(vip netip.Addr, r *echo.Result) bool {
	key, port := suspicionKey{vip.String(), r.Target}, r.VIP.Port()
	anyPort := port == 0 || port == discardPort
	byDatagrams := anyPort && r.Kind != echo.FromVIP && c.index.servesUDP(vip)
	lasts := c.confirmed(key, pathGrace, func(t time.Time) bool {
		return c.explained(r) || byDatagrams && c.ledger.datagrams[vip].After(t) ||
			c.ledger.servedSince(t, func(a netip.AddrPort) bool { return a.Addr() == vip && (anyPort || port == a.Port()) })
	})
	c.doubted[vip] = c.doubted[vip] || !c.suspicions[key].overruled
	c.needsDatagrams = c.needsDatagrams || byDatagrams && !c.suspicions[key].overruled
	return lasts
}

func echoSubject(a netip.AddrPort) string {
	if a.Port() == discardPort {
		return a.Addr().String()
	}
	return a.String()
}

// whyUnreachable compares this director's echo to its own VIP with the standbys' echoes; cause is "" if they show no fault. A director
// whose route has changed for the worse proves nothing about the path of clients.
func (c *pathCheck) whyUnreachable(own *echo.Result) (cause, fix string) {
	gateway := echo.GatewayOf(own.VIP.Addr())
	answered, unanswered, cutOff := c.standbyEchoes(own)
	ownGateway := c.lost(gateway)
	switch {
	case c.servedByOthers(own.Target), c.steppedBack(own.VIP.Addr()), c.route(own.VIP.Addr()) == gossip.RouteWithdrawn:
	case len(own.AnsweredBy) > 0:
		return fmt.Sprintf("echoes that %s sends to it through gateway %s are reset by %s instead", c.name, own.Gateway, own.AnsweredBy[0]),
			fmt.Sprintf("check whether %s has the VIP or rejects packets for it, and the gateway's ARP entry or route", own.AnsweredBy[0])
	case own.State == echo.Lost && ownGateway == nil:
		return fmt.Sprintf("echoes that %s sends to it through gateway %s no longer arrive", c.name, own.Gateway),
			"check the gateway's ARP entry or route for the VIP, and the filters of the gateway and the switch"
	case answered:
	case own.State == echo.OK && own.VIP.Port() == discardPort && len(c.index.byVIP[own.VIP.Addr()]) == 0:
		// The firewall of a floating address may admit only the ports of its program, which are unknown.
	case unanswered != "" && own.State == echo.OK:
		return fmt.Sprintf("echoes to it arrive at %s, but %s no longer receives replies to its echoes", c.name, unanswered),
			"check the firewall and the routing rules on " + c.name + "; run drover doctor there"
	case unanswered != "":
		return fmt.Sprintf("echoes that %s sends to it through the gateway are no longer answered", unanswered),
			"check the gateway's ARP entry or route for the VIP, and run drover doctor on " + c.name
	case own.State == echo.Lost && (cutOff || !ownGateway.Rerouted()):
		return fmt.Sprintf("gateway %s no longer returns any echo", ownGateway.Before), "check the gateway, and its link to the directors"
	}
	return "", ""
}

// servedByOthers reports whether the echo of another director that serves an anycast VIP returns. This one's may then merely have been sent
// to a director that does not answer it.
func (c *pathCheck) servedByOthers(t echo.Target) bool {
	return c.index.anycast[t.VIP.Addr()] && slices.ContainsFunc(c.directors, func(d peer) bool {
		r := d.result(t)
		return r != nil && r.State == echo.OK
	})
}

// standbyEchoes returns whether an echo of a standby is answered; one whose echo is lost although its gateway works; and whether one has
// lost its gateway, too.
func (c *pathCheck) standbyEchoes(own *echo.Result) (answered bool, unanswered string, cutOff bool) {
	t := own.Target
	if t.Reset {
		t = echo.Target{Kind: echo.ToVIP, VIP: netip.AddrPortFrom(t.VIP.Addr(), discardPort)}
	}
	for i := range c.directors {
		d := &c.directors[i]
		switch r := d.result(t); {
		case r == nil || !r.Mirrored:
		case r.State == echo.OK:
			answered = true
		case r.State != echo.Lost || r.Rerouted():
		case d.lost(echo.GatewayOf(t.VIP.Addr())) != nil:
			cutOff = true
		case !own.Reset:
			unanswered = d.name
		}
	}
	return answered, unanswered, cutOff
}

// lostByAgents returns the VIPs from which any agent's echo is lost.
func (s *site) lostByAgents() map[netip.Addr]bool {
	out := make(map[netip.Addr]bool)
	for _, a := range s.agents {
		for _, r := range a.Results {
			out[r.VIP.Addr()] = out[r.VIP.Addr()] || r.State == echo.Lost
		}
	}
	return out
}

// checkAgents evaluates the echoes that real servers send from a VIP.
func (c *pathCheck) checkAgents(vip netip.Addr) {
	for _, svc := range c.index.byVIP[vip] {
		serving := servingOf(svc, c.view)
		var found []problem.Problem
		suspects := 0
		for _, k := range slices.SortedFunc(maps.Keys(serving), ipvs.DestKey.Compare) {
			d, r := serving[k], c.agentResult(k.Addr, vip)
			if r == nil || r.State != echo.Lost || d.Forward == ipvs.Masq || c.neverReturned(r) || c.inconclusive(r) {
				continue
			}
			key := suspicionKey{k.Addr.String(), r.Target}
			if c.confirmed(key, pathGrace, func(t time.Time) bool { return c.explained(r) || c.ledger.serverServedSince(t, vip, k.Addr) }) {
				found = append(found, problem.ReturnPath.New(problem.Details{
					Severity: problem.Degraded, Service: svc.Name, Server: d.Name, Cause: describeLoss(d.Name, r), Fix: fixLoss(d.Name, r),
					Text: fmt.Sprintf("replies of real server %s of %s do not pass the gateway", d.Name, svc.Name)}))
			}
			if !c.suspicions[key].overruled {
				c.needsServers, suspects = true, suspects+1
			}
		}
		c.doubted[vip] = c.doubted[vip] || suspects > 0 && suspects == len(serving)
		if len(found) > 0 && len(found) == len(serving) {
			found = found[:1]
			p := &found[0]
			p.Severity, p.Server, p.Total = problem.Critical, "", len(c.index.byVIP[vip]) == 1
			p.Text, p.AllClients = fmt.Sprintf("no real server of %s can reply through the gateway", svc.Name), true
		}
		for _, p := range found {
			c.add(vip, p)
		}
	}
}

// pathKind returns the kind of problem for another director's path. With an anycast VIP, that director is no standby.
func (c *pathCheck) pathKind() *problem.Kind {
	for _, anycast := range c.index.anycast {
		if anycast {
			return problem.AnycastPath
		}
	}
	return problem.StandbyPath
}

// checkStandbyGateway reports a director whose echo through the gateway fails while this one's returns.
func (c *pathCheck) checkStandbyGateway(d *peer) {
	for i := range d.Results {
		r := &d.Results[i]
		unrouted := r.State == echo.Unverified && !r.Gateway.IsValid()
		if own := c.result(r.Target); r.Kind != echo.Gateway || r.State != echo.Lost && !unrouted || own == nil || own.State != echo.OK {
			continue
		}
		vips := slices.DeleteFunc(c.heldVIPs(), func(a netip.Addr) bool { return a.Is4() != r.VIP.Addr().Is4() })
		if len(vips) == 0 || !c.confirmed(suspicionKey{d.name, r.Target}, standbyGrace, never) {
			continue
		}
		p := c.pathKind().New(problem.Details{
			Text: d.name + " could not serve clients behind the gateway", Cause: describeLoss(d.name, r), Fix: fixLoss(d.name, r)})
		filtered := d.Filters && !r.Gateway.IsValid() && r.VIP.Addr().Is4()
		if (unrouted || r.Rerouted()) && !filtered && !slices.ContainsFunc(vips, c.repliesHere) { // it would only forward
			p.Severity, p.Text = problem.Notice, d.name+" cannot reach the gateway"
		}
		c.add(vips[0], p)
	}
}

// checkStandbyServers reports the real servers that reply to the echoes of this director, but not to another director.
func (c *pathCheck) checkStandbyServers(d *peer) {
	var names []string
	subject := "" // makes that director step back
	grace := standbyGrace + echo.Pause(len(d.Results))
	for i := range d.Results {
		r := &d.Results[i]
		if r.Kind != echo.ToServer || r.State != echo.Lost && r.State != echo.Unverified {
			continue
		}
		if own := c.result(r.Target); own == nil || own.Mirrored || own.State != echo.OK {
			continue
		}
		// With masquerading, a standby may only get an address in the servers' subnet when it takes over.
		server := c.servingAt(r.VIP.Addr(), r.Server)
		if server == nil || server.Forward == ipvs.Masq && r.State != echo.Lost {
			continue
		}
		if !c.confirmed(suspicionKey{d.name, r.Target}, grace, never) {
			continue
		}
		if c.index.anycast[r.VIP.Addr()] {
			subject = d.name
		}
		if !slices.Contains(names, server.Name) {
			names = append(names, server.Name)
		}
	}
	if len(names) > 0 {
		c.problems = append(c.problems, c.pathKind().New(problem.Details{Subject: subject,
			Text:  fmt.Sprintf("%s cannot forward clients to %s", d.name, joinNames(names)),
			Cause: fmt.Sprintf("packets for the VIP are answered there if %s sends them, but not if %s does", c.name, d.name),
			Fix:   fmt.Sprintf("check the firewalls, routes and ARP entries between them; with a tunnel, the agent must accept %s", d.name)}))
	}
}

// servingAt returns the real server of a VIP at an address; nil unless it is in service.
func (s *site) servingAt(vip, addr netip.Addr) *spec.RealServer {
	for _, svc := range s.index.byVIP[vip] {
		for k, d := range servingOf(svc, s.view) {
			if k.Addr == addr {
				return d
			}
		}
	}
	return nil
}
