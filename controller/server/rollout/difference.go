package rollout

import (
	"fmt"
	"net/netip"
	"reflect"
	"slices"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/api/spec/loss"
	"github.com/drover-lb/drover/internal/conf/distconf"
	"github.com/drover-lb/drover/internal/health/outcome"
	"github.com/drover-lb/drover/ipvs"
)

// difference has the parts of a site that a change concerns.
type difference struct {
	services []loss.Pair         // with the removed and the added ones
	vips     map[netip.Addr]bool // with other settings
	// subjects has the former routes and listeners, and added the names of the new ones.
	subjects    map[outcome.Subject]bool
	moved       map[outcome.Subject]bool // listeners that accept other connections
	added       []string
	distributed bool // the distributors have a configuration, and get another one
	timeouts    bool

	before, after map[outcome.Subject]definition
	listeners     bool // a listener has changed, whose rules apply to its routes
}

func newDifference(old, next *spec.Spec) *difference {
	d := &difference{vips: make(map[netip.Addr]bool), subjects: make(map[outcome.Subject]bool), timeouts: old.Timeouts != next.Timeouts}
	d.services = slices.DeleteFunc(loss.Pairs(old, next), func(p loss.Pair) bool { return !p.Changed() })
	vips := make(map[spec.VIP]bool, len(old.VIPs))
	for _, v := range old.VIPs {
		vips[v] = true
	}
	for _, v := range next.VIPs {
		if !vips[v] {
			d.vips[v.Prefix.Addr()] = true
		}
	}
	if a, b := &old.Distribution, &next.Distribution; !a.Equal(b) {
		d.distributed = !a.Empty()
		d.moved = make(map[outcome.Subject]bool)
		before, after := definitions(a), definitions(b)
		d.before, d.after = before, after
		for s, was := range before {
			if after[s].text != was.text {
				d.subjects[s], d.moved[s] = true, after[s].accepts != was.accepts
				d.listeners = d.listeners || s.Kind == outcome.Listener
			}
		}
		for s := range after {
			if _, known := before[s]; !known {
				d.added = append(d.added, s.String())
			}
		}
	}
	return d
}

// definition describes a listener, or a route with its pool.
type definition struct {
	text    string
	accepts string // the settings of a listener that can reject a client before it is counted

	addresses []netip.AddrPort // of a listener
	matches   []any            // the conditions of a route on hosts and paths
}

func definitions(d *spec.Distribution) map[outcome.Subject]definition {
	f, err := distconf.ParseShared("", d.Format())
	if err != nil || len(f.Routes) != len(d.Routes) || len(f.Listeners) != len(d.Listeners) || len(f.Pools) != len(d.Pools) {
		return nil
	}
	out := make(map[outcome.Subject]definition)
	authPool := func(p *distconf.Policy) string {
		if p == nil || p.ForwardAuth == nil || p.ForwardAuth.Pool < 0 {
			return ""
		}
		return d.Pools[p.ForwardAuth.Pool]
	}
	for i, text := range d.Listeners {
		l := &f.Listeners[i]
		accepts := fmt.Sprint(l.Addresses(), l.Protocol, l.ProxyFrom, l.MaxOfClient, l.HeaderLimit, l.Certificates)
		out[outcome.Subject{Kind: outcome.Listener, Name: l.Name}] = definition{text: text + authPool(l.Policy), accepts: accepts,
			addresses: l.Addresses()}
	}
	for i, text := range d.Routes {
		if pool := f.Routes[i].Pool; pool >= 0 {
			text += d.Pools[pool]
		}
		r := &f.Routes[i]
		out[outcome.Subject{Kind: outcome.Route, Name: r.Name}] = definition{text: text + authPool(r.Policy),
			matches: []any{r.Hosts, r.ServerNames, r.Paths}}
	}
	return out
}

// removedRoutes returns the routes whose name disappears, unless a new one has the same hosts and paths.
func (d *difference) removedRoutes() (names []string) {
	var added [][]any
	for s, x := range d.after {
		if _, known := d.before[s]; !known {
			added = append(added, x.matches)
		}
	}
	for s, was := range d.before {
		_, kept := d.after[s]
		if s.Kind == outcome.Route && !kept && !slices.ContainsFunc(added, func(x []any) bool { return reflect.DeepEqual(x, was.matches) }) {
			names = append(names, s.Name)
		}
	}
	return names
}

// concerns reports whether the change alters how the clients of a subject are served.
func (d *difference) concerns(s outcome.Subject) bool {
	if s.Kind == outcome.Replies {
		s.Kind = outcome.Route
	}
	return d.subjects[s] || d.listeners && s.Kind == outcome.Route || d.vips[s.Address.Addr()] ||
		slices.ContainsFunc(d.services, func(p loss.Pair) bool { return servesTCP(p.Was, s.Address) || servesTCP(p.Now, s.Address) })
}

func servesTCP(s *spec.Service, at netip.AddrPort) bool {
	return s != nil && s.Transport() == ipvs.TCP && s.VIP() == at.Addr() &&
		slices.ContainsFunc(loss.PortsOf(s), func(r spec.PortRange) bool { return r.First <= at.Port() && at.Port() <= r.Last })
}
