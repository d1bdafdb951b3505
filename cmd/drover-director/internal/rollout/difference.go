package rollout

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/drover-lb/drover/controller/spec"
	"github.com/drover-lb/drover/distributor/config"
	"github.com/drover-lb/drover/internal/config/loss"
	"github.com/drover-lb/drover/internal/gossip/outcome"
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
		for s, was := range before {
			if after[s] != was {
				d.subjects[s], d.moved[s] = true, after[s].accepts != was.accepts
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
}

func definitions(d *spec.Distribution) map[outcome.Subject]definition {
	f, err := config.ParseShared("", d.Format())
	if err != nil || len(f.Routes) != len(d.Routes) || len(f.Listeners) != len(d.Listeners) || len(f.Pools) != len(d.Pools) {
		return nil
	}
	out := make(map[outcome.Subject]definition)
	for i, text := range d.Listeners {
		l := &f.Listeners[i]
		accepts := fmt.Sprint(l.Addresses(), l.Protocol, l.ProxyFrom, l.MaxOfClient, l.HeaderLimit, l.Certificates)
		out[outcome.Subject{Kind: outcome.Listener, Name: l.Name}] = definition{text, accepts}
	}
	for i, text := range d.Routes {
		if pool := f.Routes[i].Pool; pool >= 0 {
			text += d.Pools[pool]
		}
		out[outcome.Subject{Kind: outcome.Route, Name: f.Routes[i].Name}] = definition{text: text}
	}
	return out
}

// concerns reports whether the change alters how the clients of a subject are served.
func (d *difference) concerns(s outcome.Subject) bool {
	if s.Kind == outcome.Replies {
		s.Kind = outcome.Route
	}
	return d.subjects[s] || d.vips[s.Address.Addr()] ||
		slices.ContainsFunc(d.services, func(p loss.Pair) bool { return servesTCP(p.Was, s.Address) || servesTCP(p.Now, s.Address) })
}

func servesTCP(s *spec.Service, at netip.AddrPort) bool {
	return s != nil && s.Transport() == ipvs.TCP && s.VIP() == at.Addr() &&
		slices.ContainsFunc(loss.PortsOf(s), func(r spec.PortRange) bool { return r.First <= at.Port() && at.Port() <= r.Last })
}
