package siteview

import (
	"context"
	"maps"
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/admin"
)

// routing returns how the live directors advertise the anycast VIPs, by name.
func (s *Reader) routing() map[string]*gossip.Routing {
	out := make(map[string]*gossip.Routing)
	for name, d := range gossip.DirectorRecord.Alive(s.director.Node) {
		if d.Routing != nil {
			out[name] = d.Routing
		}
	}
	return out
}

// addRouting adds to an anycast service the directors that serve it, and why routers should prefer others to some of them.
func (v *view) addRouting(s *api.Service, full *spec.Service) {
	i, anycast := v.anycast[full.VIP()]
	if !anycast {
		return
	}
	s.Announce = string(v.full.VIPs[i].Announce)
	advertised := false
	for _, name := range slices.Sorted(maps.Keys(v.routing)) {
		r := v.routing[name]
		choice := r.ChoiceOf(full.VIP())
		why, withdrawn := choice.Why, choice.State == gossip.RouteWithdrawn && v.full.VIPs[i].Announce == spec.ByBGP
		if why != "" && len(r.Demoted) > 0 {
			why += " (its route is " + string(choice.State) + ")"
		}
		if v.full.VIPs[i].Announce == spec.ByBGP && !withdrawn {
			if !slices.Contains(r.VIPs, full.VIP()) {
				continue
			}
			if !slices.ContainsFunc(r.Routers, func(x gossip.Router) bool { return x.State == admin.Established }) {
				why = "no router has a session with it"
			} else {
				advertised = true
			}
		}
		if name != "" && !withdrawn {
			s.Directors = append(s.Directors, name)
		}
		if why != "" && name != "" {
			if s.Behind == nil {
				s.Behind = make(map[string]string)
			}
			s.Behind[name] = why
		}
	}
	if v.full.VIPs[i].Announce == spec.ByBGP && !advertised {
		s.Reasons = append(s.Reasons, api.Reason{Source: "routers", Text: full.VIP().String() + " is not advertised to any router",
			Change: "see drover status"})
	}
}

func routingDesc(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc(prometheus.BuildFQName("drover", "director", name), help, labels, nil)
}

var (
	descSession   = routingDesc("bgp_session", "1 if the BGP session with the router is established, else 0.", "router")
	descAnnounced = routingDesc("bgp_vip_announced", "1 if this director advertises the VIP to routers, else 0.", "vip")
	descPreferred = routingDesc("bgp_preferred", "0 if routers should prefer other directors to this one, else 1.")
	descLost      = routingDesc("bgp_session_losses_total", "BGP sessions with the router that were lost since drover-speaker started.", "router")
	descRoutes    = routingDesc("bgp_routes", "Routes that the router has from this director (advertised), and those that it sent, which are rejected (received).", "router", "direction")
	descEqual     = routingDesc("table_equal", "1 if this director has the same IPVS table as most others for the VIPs that all directors serve, else 0.")
)

// routingMetrics collects the metrics of BGP sessions and advertised VIPs.
type routingMetrics struct{ *Reader }

// Describe implements [prometheus.Collector].
func (routingMetrics) Describe(out chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{descSession, descLost, descRoutes, descAnnounced, descPreferred, descEqual} {
		out <- d
	}
}

// Collect implements [prometheus.Collector].
func (r routingMetrics) Collect(out chan<- prometheus.Metric) {
	ctx, cancel := context.WithTimeout(context.Background(), trafficTimeout+r.workTime())
	defer cancel()
	now := r.Routing(ctx)
	if now == nil {
		return
	}
	gauge := func(d *prometheus.Desc, on bool, labels ...string) {
		value := 0.0
		if on {
			value = 1
		}
		out <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, labels...)
	}
	for _, x := range now.Routers {
		router := x.Address.String()
		out <- prometheus.MustNewConstMetric(descLost, prometheus.CounterValue, float64(x.Lost), router)
		out <- prometheus.MustNewConstMetric(descRoutes, prometheus.GaugeValue, float64(x.Advertised), router, "advertised")
		out <- prometheus.MustNewConstMetric(descRoutes, prometheus.GaugeValue, float64(x.Received), router, "received")
	}
	if o := r.director.Specification.Own().BGP; o != nil {
		for _, p := range o.Peers { // even if the speaker does not respond
			up := slices.ContainsFunc(now.Routers, func(x gossip.Router) bool { return x.Address == p.Address && x.State == admin.Established })
			gauge(descSession, up, p.Address.String())
		}
	}
	_, full := r.Specifications()
	for _, v := range full.VIPs {
		if v.Announce == spec.ByBGP {
			gauge(descAnnounced, len(now.Routers) > 0 && slices.Contains(now.VIPs, v.Prefix.Addr()), v.Prefix.Addr().String())
		}
	}
	gauge(descPreferred, now.Behind == "")
	gauge(descEqual, now.Table == api.CommonTable(slices.Collect(maps.Values(r.routing()))))
}
