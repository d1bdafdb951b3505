package rollout

import (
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
	services []servicePair       // with the removed and the added ones
	vips     map[netip.Addr]bool // with other settings
	// subjects has the former routes and listeners, and added the names of the new ones.
	subjects    map[outcome.Subject]bool
	added       []string
	distributed bool // the distributors have a configuration, and get another one
	timeouts    bool
}

// servicePair is a service of the kernel before and after a change. Either may be nil.
type servicePair struct{ was, now *spec.Service }

func newDifference(old, next *spec.Spec) *difference {
	d := &difference{vips: make(map[netip.Addr]bool), subjects: make(map[outcome.Subject]bool), timeouts: old.Timeouts != next.Timeouts}
	left := make(map[ipvs.Key]*spec.Service, len(old.Services))
	for i := range old.Services {
		left[old.Services[i].Key] = &old.Services[i]
	}
	for i := range next.Services {
		now := &next.Services[i]
		if was := left[now.Key]; was == nil || !was.Equal(now) {
			d.services = append(d.services, servicePair{was, now})
		}
		delete(left, now.Key)
	}
	for _, was := range left {
		d.services = append(d.services, servicePair{was: was})
	}
	for _, v := range next.VIPs {
		if !slices.Contains(old.VIPs, v) {
			d.vips[v.Prefix.Addr()] = true
		}
	}
	if a, b := &old.Distribution, &next.Distribution; !a.Equal(b) {
		d.distributed = !a.Empty()
		before, after := definitions(a), definitions(b)
		for s, text := range before {
			if after[s] != text {
				d.subjects[s] = true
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

// definitions returns the text of each listener, and of each route with its pool.
func definitions(d *spec.Distribution) map[outcome.Subject]string {
	f, err := config.ParseShared("", d.Format())
	if err != nil || len(f.Routes) != len(d.Routes) || len(f.Listeners) != len(d.Listeners) || len(f.Pools) != len(d.Pools) {
		return nil
	}
	out := make(map[outcome.Subject]string)
	for i, text := range d.Listeners {
		out[outcome.Subject{Kind: outcome.Listener, Name: f.Listeners[i].Name}] = text
	}
	for i, text := range d.Routes {
		if pool := f.Routes[i].Pool; pool >= 0 {
			text += d.Pools[pool]
		}
		out[outcome.Subject{Kind: outcome.Route, Name: f.Routes[i].Name}] = text
	}
	return out
}

// concerns reports whether the change alters how the clients of a subject are served.
func (d *difference) concerns(s outcome.Subject) bool {
	return d.subjects[s] || d.vips[s.Address.Addr()] ||
		slices.ContainsFunc(d.services, func(p servicePair) bool { return servesTCP(p.was, s.Address) || servesTCP(p.now, s.Address) })
}

func servesTCP(s *spec.Service, at netip.AddrPort) bool {
	return s != nil && s.Transport() == ipvs.TCP && s.VIP() == at.Addr() &&
		slices.ContainsFunc(loss.PortsOf(s), func(r spec.PortRange) bool { return r.First <= at.Port() && at.Port() <= r.Last })
}
