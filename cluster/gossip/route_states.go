package gossip

import (
	"cmp"
	"net/netip"
	"slices"
)

// RouteState is how a director offers an anycast VIP to routers.
type RouteState string

// The states of a route, from the best to the worst.
const (
	RouteFirstChoice RouteState = ""
	RouteImpaired    RouteState = "impaired"
	RouteLeaving     RouteState = "leaving"
	RouteWithdrawn   RouteState = "withdrawn"
)

// Better reports whether routers prefer s to o. The state of a later release counts as the worst.
func (s RouteState) Better(o RouteState) bool {
	order := []RouteState{RouteWithdrawn, RouteLeaving, RouteImpaired, RouteFirstChoice}
	return slices.Index(order, s) > slices.Index(order, o)
}

// RouteChoice is the state of a route with its reason. The zero value is the first choice.
type RouteChoice struct {
	State RouteState `json:"state"`
	Why   string     `json:"why"`
	// Service is the service that has lost its real servers, if that is the reason.
	Service string `json:"service,omitempty"`
	// Unreached is set if the reason is a real server that only other directors reach.
	Unreached bool `json:"unreached,omitempty"`
}

// Demotion has VIPs for which a director is not the first choice, for one reason.
type Demotion struct {
	RouteChoice
	VIPs []netip.Addr `json:"vips,omitempty"` // none: all
}

// ChoiceOf returns the state of the route to a VIP that the director serves.
func (r *Routing) ChoiceOf(vip netip.Addr) RouteChoice {
	for _, d := range r.Demoted {
		if len(d.VIPs) == 0 || slices.Contains(d.VIPs, vip) {
			return d.RouteChoice
		}
	}
	if r.Behind != "" {
		return RouteChoice{State: RouteLeaving, Why: r.Behind}
	}
	return RouteChoice{}
}

// OwnProblem returns why routers prefer the other directors of the site for some VIP; "" if they do not.
func (r *Routing) OwnProblem() string {
	if i := slices.IndexFunc(r.Demoted, func(d Demotion) bool { return d.Unreached }); i >= 0 {
		return r.Demoted[i].Why
	}
	return r.Behind
}

// summarizeDemoted replaces Demoted with one entry, for which no other director gives up a route.
func (r *Routing) summarizeDemoted() {
	why := cmp.Or(r.Behind, "this is a summary, because too many of its VIPs have problems; see drover status")
	r.Demoted = []Demotion{{RouteChoice: RouteChoice{State: RouteLeaving, Why: why}}}
}
