package anycast

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/controller/speaker"
	"github.com/drover-lb/drover/ipvs"
)

// checks are the shared verdicts on real servers, and the results of this director's own probes. [health.Engine] implements it.
type checks interface {
	View() health.View
	OwnResults(ipvs.Key) health.OwnResults
}

// chooser collects the facts for [choose], and remembers those that depend on the past.
type chooser struct {
	self   string
	checks checks

	hadServers map[string]bool
	demoted    map[netip.Addr]time.Time // since when this director is not the first choice
	offers     map[offer]time.Time      // since when
}

// offer is a route that routers have from another director.
type offer struct {
	director string
	vip      netip.Addr
	state    gossip.RouteState
}

// choices are the states of the routes, in the forms in which they are applied and announced.
type choices struct {
	routes          []speaker.Route
	visible, hidden []netip.Addr // for another program that advertises them
	demoted         []gossip.Demotion
}

func newChooser(self string, c checks) *chooser {
	return &chooser{self: self, checks: c}
}

// step returns the states of the routes to the anycast VIPs at now.
func (c *chooser) step(vips []spec.VIP, s *spec.Spec, host hostState, paths evidence, others map[string]gossip.Director,
	now time.Time) (out choices) {
	c.rememberServices(s, others)
	conditions, unreached := c.conditions(s), unreachedServers(paths.checks, c.checks.View(), c.self)
	elsewhere, demoted := c.alternatives(vips, others, now), make(map[netip.Addr]time.Time)
	for i := range vips {
		a := vips[i].Prefix.Addr()
		since := cmp.Or(c.demoted[a], now)
		x := choose(&routeFacts{host: host, services: conditions[a], unreached: cmp.Or(unreached[a], paths.echoes),
			external: vips[i].Announce != spec.ByBGP, announced: now.Sub(since) >= hideDelay, others: elsewhere[i]})
		if x.State != gossip.RouteFirstChoice {
			demoted[a] = since
		}
		out.add(&vips[i], x)
	}
	if len(out.demoted) == 1 && len(demoted) == len(vips) {
		out.demoted[0].VIPs = nil
	}
	c.demoted = demoted
	return out
}

// conditions returns the condition of each VIP. A VIP is only down if the probes of this director agree.
func (c *chooser) conditions(s *spec.Spec) map[netip.Addr]Condition {
	out := Conditions(c.checks.View(), s, c.hadServers)
	for i := range s.Services {
		svc := &s.Services[i]
		if x := out[svc.VIP()]; x.Down && len(c.checks.OwnResults(svc.Key).Passing) > 0 {
			x.Down = false
			out[svc.VIP()] = x
		}
	}
	return out
}

func (c *choices) add(v *spec.VIP, x gossip.RouteChoice) {
	a, demoted := v.Prefix.Addr(), x.State != gossip.RouteFirstChoice
	switch withdrawn := x.State == gossip.RouteWithdrawn; {
	case v.Announce == spec.ByBGP && withdrawn:
	case v.Announce == spec.ByBGP:
		c.routes = append(c.routes, speaker.Route{Prefix: v.Prefix, Behind: demoted, Leaving: x.State == gossip.RouteLeaving})
	case withdrawn:
		c.hidden = append(c.hidden, a)
	default:
		c.visible = append(c.visible, a)
	}
	if i := slices.IndexFunc(c.demoted, func(d gossip.Demotion) bool { return d.RouteChoice == x }); i >= 0 {
		c.demoted[i].VIPs = append(c.demoted[i].VIPs, a)
	} else if demoted {
		c.demoted = append(c.demoted, gossip.Demotion{RouteChoice: x, VIPs: []netip.Addr{a}})
	}
}

// rememberServices updates hadServers. A director that has restarted learns them from the others, or it would attract all clients.
func (c *chooser) rememberServices(s *spec.Spec, others map[string]gossip.Director) {
	reported := make(map[string]bool)
	for _, d := range others {
		for _, x := range cmp.Or(d.Routing, new(gossip.Routing)).Demoted {
			reported[x.Service] = true
		}
	}
	had, view := make(map[string]bool), c.checks.View()
	for i := range s.Services {
		if svc := &s.Services[i]; svc.Everywhere && svc.Checked() {
			_, proven := impairment(svc, view[svc.Key])
			had[svc.Name] = proven || c.hadServers[svc.Name] || reported[svc.Name]
		}
	}
	c.hadServers = had
}

// alternatives returns the routes of the other directors, in the order of vips.
func (c *chooser) alternatives(vips []spec.VIP, others map[string]gossip.Director, now time.Time) []alternatives {
	out, offers := slices.Repeat([]alternatives{{best: gossip.RouteWithdrawn}}, len(vips)), make(map[offer]time.Time)
	for name, d := range others {
		if d.Routing == nil {
			continue
		}
		served, sent := setOf(d.Routing.VIPs), setOf(d.Routing.SentToRouters())
		for i := range vips {
			a := vips[i].Prefix.Addr()
			x, offered := d.Routing.ChoiceOf(a), served[a] && (sent[a] || vips[i].Announce != spec.ByBGP)
			if x.Unreached || offered && x.State == gossip.RouteFirstChoice {
				out[i].sharing++
			}
			if x.Unreached && name < c.self {
				out[i].steppedBack++
			}
			if !offered {
				continue
			}
			k := offer{name, a, x.State}
			offers[k] = cmp.Or(c.offers[k], now)
			if now.Sub(offers[k]) >= hideDelay && x.State.Better(out[i].best) {
				out[i].best = x.State
			}
		}
	}
	c.offers = offers
	return out
}
