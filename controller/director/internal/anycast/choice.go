package anycast

import "github.com/drover-lb/drover/cluster/gossip"

// hostState is what keeps a director from being the first choice for any VIP. The zero value is nothing.
type hostState struct {
	planned     bool // an operator has asked for it
	why         string
	state       gossip.RouteState
	cannotServe bool
}

// routeFacts has everything that decides the state of a route.
type routeFacts struct {
	host     hostState
	services Condition
	// unreached describes a real server that only other directors reach; "" if there is none.
	unreached string
	// external is set if another program advertises the VIP, so that this director can only hide it.
	external bool
	// announced is set if the others have had hideDelay to learn that this director is not the first choice.
	announced bool
	others    alternatives
}

// alternatives describes the other live directors from which routers have a route to a VIP.
type alternatives struct {
	best gossip.RouteState // that one of them has had for hideDelay
	// sharing counts those that are the first choice, or have only stepped back for an unreached server.
	sharing int
	// steppedBack counts the latter, if their names sort before this director's.
	steppedBack int
}

// choose returns the state of a route.
func choose(f *routeFacts) gossip.RouteChoice {
	var out gossip.RouteChoice
	switch {
	case f.services.Down:
		return gossip.RouteChoice{State: gossip.RouteWithdrawn, Why: "all real servers of the VIP are down"}
	case f.host.why != "":
		out = gossip.RouteChoice{State: f.host.state, Why: f.host.why}
	case f.services.Impaired != "":
		out = gossip.RouteChoice{State: gossip.RouteImpaired, Why: f.services.Impaired, Service: f.services.Service}
	case f.unreached != "" && 2*(f.others.steppedBack+1) <= f.others.sharing+1: // one sick server must not overload a single director
		out = gossip.RouteChoice{State: gossip.RouteImpaired, Why: f.unreached, Unreached: true}
	}
	// A longer path has no effect on a router that has no other host route.
	replaced := f.host.cannotServe && f.others.best == gossip.RouteFirstChoice
	if f.announced && (replaced || f.external && f.others.best.Better(out.State)) {
		out.State = gossip.RouteWithdrawn
	}
	return out
}
