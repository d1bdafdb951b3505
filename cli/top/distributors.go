package top

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/cli/output"
)

// uncounted are the rates of rows for which requests are not counted.
var uncounted = rates{requests: -1}

// lookDistributor fetches a sample from a distributor, which has listeners, routes and pools instead of services.
func lookDistributor(ctx context.Context, d *api.Client) (*sample, error) {
	status, err := api.GetDistributorStatus.Call(ctx, d)
	s := &sample{services: new(api.Services), distributor: &status}
	if err == nil && s.distributor.Engine != "" {
		s.services, err = api.GetServices.Call(ctx, d)
	}
	s.services.When = time.Now()
	return s, err
}

// requestGroups returns the rows for the distributors of a cluster.
func requestGroups(after *sample) []rowGroup {
	if after.cluster == nil {
		return nil
	}
	var out []rowGroup
	for _, m := range after.cluster.Members {
		d := m.Distributor
		if d == nil || m.State == "left" {
			continue
		}
		g := rowGroup{service: tableRow{name: m.Name, address: "distributor", state: m.State, remark: d.Error, routed: true}}
		for _, pool := range output.SortedKeys(d.Requests) {
			n := d.Requests[pool]
			g.service.rates.requests += n
			g.servers = append(g.servers, tableRow{name: pool, address: "pool", rates: rates{requests: n}, server: true, routed: true})
		}
		out = append(out, g)
	}
	return out
}

// distributorGroups returns the rows for one distributor: its listeners and routes. Its pools are services.
func distributorGroups(before, after *sample) []rowGroup {
	if after.distributor == nil {
		return nil
	}
	var old api.Distributor
	seconds := 0.0
	if before != nil && before.distributor != nil && before.distributor.Started.Equal(after.distributor.Started) {
		old, seconds = *before.distributor, after.services.When.Sub(before.services.When).Seconds()
	}
	rate := func(now, was uint64) float64 {
		if seconds <= 0 || now < was {
			return 0
		}
		return float64(now-was) / seconds
	}
	var out []rowGroup
	for _, l := range after.distributor.Listeners {
		r := tableRow{name: l.Name, address: "listener", rates: uncounted, routed: true}
		if i := slices.IndexFunc(old.Listeners, func(o api.Listener) bool { return o.Name == l.Name }); i >= 0 {
			r.rates.conns = rate(l.Connections, old.Listeners[i].Connections)
		}
		out = append(out, rowGroup{service: r})
	}
	for _, x := range after.distributor.Routes {
		r := tableRow{name: x.Name, address: "route", routed: true}
		if i := slices.IndexFunc(old.Routes, func(o api.RouteTraffic) bool { return o.Name == x.Name }); i >= 0 {
			r.rates.requests = rate(x.Requests, old.Routes[i].Requests)
			if failed := rate(x.Codes["5xx"], old.Routes[i].Codes["5xx"]); failed > 0 {
				r.remark = decimal(failed) + " failures per second, "
			}
		}
		if x.Requests > 0 {
			r.remark += fmt.Sprintf("half within %s, 99%% within %s", brief(x.P50), brief(x.P99))
		}
		out = append(out, rowGroup{service: r})
	}
	return out
}

// brief formats a number of seconds with two digits.
func brief(s float64) string {
	d := time.Duration(s * float64(time.Second))
	for unit := time.Nanosecond; unit < time.Hour; unit *= 10 {
		if d < 100*unit {
			return d.Round(unit).String()
		}
	}
	return d.String()
}

// headOf describes the distributor that was queried, and the requests that it rejected.
func headOf(d *api.Distributor) string {
	text := "distributor"
	if d.Engine != "" {
		text += " on " + d.Engine
	}
	var refused []string
	for _, why := range output.SortedKeys(d.Refused) {
		refused = append(refused, fmt.Sprintf("%s %s", strings.ReplaceAll(why, "_", " "), output.Short(d.Refused[why])))
	}
	if len(refused) > 0 {
		text += "  refused so far: " + strings.Join(refused, ", ")
	}
	return text
}
