package rollout

import (
	"net/netip"
	"slices"

	"github.com/drover-lb/drover/api/spec/loss"
	"github.com/drover-lb/drover/internal/health/outcome"
	"github.com/drover-lb/drover/ipvs"
)

// exemptions are the clients of what a change with AllowOutage removes. A nil pointer has none.
type exemptions struct {
	routes    []string        // the distributors do not count their clients
	listeners map[string]bool // that are removed, or lose a certificate
	closed    []outcome.Scope
}

func newExemptions(d *difference, losses []loss.Loss, targets []*target) *exemptions {
	e := &exemptions{routes: d.removedRoutes(), listeners: make(map[string]bool)}
	for _, c := range closures(losses, nil, nil) {
		if c.Protocol == uint16(ipvs.TCP) {
			e.closed = append(e.closed, c.Scope)
		}
	}
	for s, was := range d.before {
		if slices.ContainsFunc(losses, func(l loss.Loss) bool {
			return l.Kind == loss.Listener && slices.Contains(was.addresses, netip.AddrPortFrom(l.Addr, l.Closed[0].First))
		}) {
			e.listeners[s.Name] = true
		}
	}
	for _, t := range targets {
		for name := range t.uncovered {
			e.listeners[name] = true
		}
	}
	return e
}

// covers reports whether none of the clients of a subject count.
func (e *exemptions) covers(s outcome.Subject) bool {
	switch {
	case e == nil:
		return false
	case s.Address.IsValid():
		return slices.ContainsFunc(e.closed, func(c outcome.Scope) bool { return c.Contains(s.Address) })
	case s.Kind == outcome.Listener:
		return e.listeners[s.Name]
	}
	return slices.Contains(e.routes, s.Name)
}
