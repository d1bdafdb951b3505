package clientwatch

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/drover-lb/drover/cluster/echo"
	"github.com/drover-lb/drover/internal/problem"
)

const (
	// A VIP has steady clients if some were served in steadyRounds, without a pause of steadyGap since the first.
	steadyRounds, steadyGap = 6, 10 * time.Second
	// takeoverGrace is the time that they have to reach the next director.
	takeoverGrace = 15 * time.Second
	// servedAge is how long clients count as served after the last evidence.
	servedAge = 30 * time.Second
)

// audience is the clients of a VIP: all, or only those behind a gateway.
type audience struct {
	vip    netip.Addr
	remote bool
}

// activity is an unbroken series of rounds in which an audience was served.
type activity struct {
	rounds int
	last   time.Time
}

// markServed records that a client was served at t.
func (l *ledger) markServed(vip netip.Addr, local bool, t time.Time) {
	for _, who := range []audience{{vip, false}, {vip, !local}} {
		if x := l.activity[who]; t.Sub(x.last) > steadyGap {
			l.activity[who] = activity{1, t}
		} else if t.Sub(x.last) >= time.Second {
			l.activity[who] = activity{x.rounds + 1, t}
		}
	}
}

// expectation is the steady clients of a VIP at another director.
type expectation struct {
	from   string
	remote bool
	since  time.Time // of the takeover; zero before it
}

// steadyVIPs returns the value of [echo.Report.Steady]. Clients that have not arrived here are expected at the next director, too.
func (r *pathRules) steadyVIPs(now time.Time) map[netip.Addr]bool {
	out := make(map[netip.Addr]bool)
	for who, x := range r.ledger.activity {
		if x.rounds >= steadyRounds && now.Sub(x.last) <= steadyGap && len(out) < echo.MaxProbes {
			out[who.vip] = out[who.vip] || who.remote
		}
	}
	for vip, x := range r.ledger.expected {
		if !x.since.IsZero() {
			out[vip] = x.remote
		}
	}
	return out
}

// expectClients follows the steady clients of the VIPs that this director could take over. They outlast a failed director.
func (c *pathCheck) expectClients() {
	maps.DeleteFunc(c.ledger.expected, func(vip netip.Addr, x expectation) bool {
		return !c.held[vip] && (!x.since.IsZero() || slices.ContainsFunc(c.directors, func(d peer) bool { return d.name == x.from }))
	})
	for i := range c.directors {
		for vip, remote := range c.directors[i].Steady {
			if !c.held[vip] && !c.index.anycast[vip] {
				c.ledger.expected[vip] = expectation{from: c.directors[i].name, remote: remote}
			}
		}
	}
}

// checkTakeover reports a VIP whose steady clients have not followed it here.
func (c *pathCheck) checkTakeover(vip netip.Addr) {
	x, ok := c.ledger.expected[vip]
	if !ok {
		return
	}
	if x.since.IsZero() {
		x.since = c.now
		c.ledger.expected[vip] = x
	}
	overdue := c.now.Sub(x.since) >= takeoverGrace // before that, the state of an echo may be from before the takeover
	if !c.ledger.activity[audience{vip, x.remote}].last.Before(x.since) || overdue && c.paths()[vip] == echo.OK {
		delete(c.ledger.expected, vip)
		return
	}
	c.doubted[vip] = true
	if overdue {
		c.problems = append(c.problems, problem.ClientsMissing.New(problem.Details{VIP: vip.String(),
			Text:  fmt.Sprintf("%s has served no client since %s took it over", vip, c.name),
			Cause: "it had steady clients on " + x.from + ", and no echo shows that it is reachable",
			Fix:   "check the gateway's ARP entry or route for the VIP, and test the service from outside"}))
	}
}
