package siteview

import (
	"cmp"
	"context"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/exposition"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/api/spec/timelimit"
	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
	"github.com/drover-lb/drover/ipvs"
)

// maxServiceMetrics limits the number of services with metrics: the first ones of the specification.
const maxServiceMetrics = 1000

// trafficTimeout limits how long a scrape waits for the kernel table.
const trafficTimeout = 5 * time.Second

// scrapeTimeout limits a whole scrape.
const scrapeTimeout = 10 * time.Second

// directFamilies lists the metrics of [Reader.collectMetrics].
var directFamilies []*exposition.Family

func directFamily(name, help string, labels ...string) *exposition.Family {
	f := &exposition.Family{Name: "drover_director_" + name, Help: help, Labels: labels}
	directFamilies = append(directFamilies, f)
	return f
}

func serviceDesc(name, help string, labels ...string) *exposition.Family {
	return directFamily(name, help, append([]string{"service"}, labels...)...)
}

var stateActive, stateInactive = exposition.Label("state", "active"), exposition.Label("state", "inactive")

var (
	descServers = serviceDesc("service_real_servers",
		"Real servers of a service, by state in this director's IPVS table (in; drained: weight 0; out: absent, or failed with weight 0).",
		"state")
	descNow = serviceDesc("service_connections",
		"Connections of a service in this director's IPVS table, by state (active, inactive).", "state")
	descAccepted = serviceDesc("service_connections_total", "Connections that this director has forwarded to the real servers of a service.")
	descBytes    = serviceDesc("service_received_bytes_total",
		"Bytes from clients that this director has forwarded to the real servers of a service. Replies bypass it.")
	descShare = serviceDesc("service_pool_configured_share_ratio",
		"Part of the new clients that a pool should get, in a service with several pools.", "pool")
	descActualShare = serviceDesc("service_pool_actual_share_ratio",
		"Part of the new clients that a pool gets by the weights in this director's IPVS table, in a service with several pools.", "pool")
	descPackets = serviceDesc("service_received_packets_total",
		"Packets from clients that this director has forwarded to the real servers of a service.")
)

// workTime returns the extension of time limits for the size of the specification.
func (s *Reader) workTime() time.Duration {
	applied, _ := s.director.Controller.Paths()
	return timelimit.ForSpec(applied)
}

// collectMetrics adds the metrics that need the list of all services.
func (s *Reader) collectMetrics(ctx context.Context, out *exposition.Set) {
	ctx, cancel := context.WithTimeout(ctx, trafficTimeout+s.workTime())
	defer cancel()
	list := s.listOnce(ctx)
	s.collectTraffic(list, out)
	s.collectVerdict(ctx, list, out)
}

// collectTraffic adds the kernel counters for the services of the specification. If the kernel does not respond, it adds nothing, and
// drover_director_ipvs_reachable is 0.
func (s *Reader) collectTraffic(list lister, out *exposition.Set) {
	table, err := list()
	if err != nil {
		return
	}
	have := make(map[ipvs.Key]*ipvs.ServiceEntry, len(table))
	for i := range table {
		have[table[i].Key] = &table[i]
	}
	_, wanted := s.Specifications()
	verdicts := s.o.Health.View()
	for i := range wanted.Services[:min(len(wanted.Services), maxServiceMetrics)] {
		s := &wanted.Services[i]
		service := exposition.Label("service", s.Name)
		e := have[s.Key]
		if e == nil {
			e = &ipvs.ServiceEntry{}
		}
		var now api.Counts
		entries := make(map[ipvs.DestKey]string, len(e.Destinations))
		for j := range e.Destinations {
			d := &e.Destinations[j]
			now.Active += uint64(d.Counts.Active)
			now.Inactive += uint64(d.Counts.Inactive)
			entries[d.DestKey] = admin.Drained
			if d.Weight > 0 {
				entries[d.DestKey] = admin.In
			}
		}
		states := make(map[string]uint64)
		for j := range s.RealServers {
			r := &s.RealServers[j]
			states[localState(r, cmp.Or(entries[r.DestKey], api.Out), verdicts[s.Key])]++
		}
		for _, state := range []string{admin.In, admin.Drained, api.Out} {
			out.Add(descServers, service.And(exposition.Label("state", state)), float64(states[state]))
		}
		out.Add(descNow, service.And(stateActive), float64(now.Active))
		out.Add(descNow, service.And(stateInactive), float64(now.Inactive))
		out.Add(descAccepted, service, float64(e.Stats.Connections))
		out.Add(descBytes, service, float64(e.Stats.InBytes))
		out.Add(descPackets, service, float64(e.Stats.InPackets))
		collectShares(s, e, out)
	}
}

// collectShares adds the shares of the pools of a service, which has the entry e in the kernel.
func collectShares(s *spec.Service, e *ipvs.ServiceEntry, out *exposition.Set) {
	if len(s.Shares) == 0 {
		return
	}
	listed := make(map[ipvs.DestKey]uint32, len(e.Destinations))
	for j := range e.Destinations {
		listed[e.Destinations[j].DestKey] = e.Destinations[j].Weight
	}
	weights := make([]uint32, len(s.RealServers))
	for j := range s.RealServers {
		weights[j] = listed[s.RealServers[j].DestKey]
	}
	for i, percent := range health.ActualShares(s, weights) {
		labels := exposition.Label("service", s.Name).And(exposition.Label("pool", s.Shares[i].Pool))
		out.Add(descShare, labels, float64(s.Shares[i].Percent)/100)
		out.Add(descActualShare, labels, percent/100)
	}
}

// localState returns the state of a real server from that of its entry in this director's table. checked may be nil. It needs neither
// the controller nor the cluster, so that the metric remains available while they stall.
func localState(r *spec.RealServer, entry string, checked *health.Service) string {
	d := api.Server{State: entry}
	if checked != nil {
		d.Health = checked.Servers[r.DestKey].State.String()
	}
	if r.InForce() == 0 {
		d.Drain = new(api.Drain)
	}
	if r.Backup && entry == api.Out && d.Health == health.Up.String() { // a UDP service only has the backup servers that it needs
		d.State = admin.Drained
	}
	d.SetCondition()
	return d.State
}

// Collectors returns the metrics of BGP, of the API and of leases. [Reader.Scrape] adds the verdict and the services.
func (s *Reader) Collectors() []prometheus.Collector {
	out := []prometheus.Collector{routingMetrics{s}, s.o.Files.Monitor}
	if s.director.Settings.Mode == clusterconf.Lease {
		out = append(out, leaseMetrics{s.director.Settings.Groups, s.director.Election})
	}
	return out
}

// Scrape returns the handler of /metrics. process has the metrics of all other parts.
func (s *Reader) Scrape(process prometheus.Gatherer) http.Handler {
	return exposition.Handler(process, s.collectMetrics, func() time.Duration { return scrapeTimeout + s.workTime() })
}
