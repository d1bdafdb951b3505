package siteview

import (
	"fmt"
	"iter"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/api/verdict"
	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/controller/pager/incident"
	"github.com/drover-lb/drover/controller/pager/plannedwork"
	"github.com/drover-lb/drover/ipvs"
)

// largeView returns a function that returns the view of a service with a number of real servers that are up.
func largeView(t testing.TB, servers int) func() *view {
	t.Helper()
	var text strings.Builder
	text.WriteString("vips: [192.0.2.10]\nservices:\n- name: web\n  address: 192.0.2.10\n  port: 80\n  pool: web\n  checks: {type: http}\n")
	text.WriteString("  real_servers:\n")
	for i := range servers {
		fmt.Fprintf(&text, "  - 10.0.%d.%d\n", i/250, 1+i%250)
	}
	f, err := spec.ParseSpec("", []byte(text.String()))
	if err != nil {
		t.Fatal(err)
	}
	svc, now := &f.Spec.Services[0], time.Now()
	entry, verdicts := ipvs.ServiceEntry{Service: svc.Service}, make(map[ipvs.DestKey]health.Verdict)
	for _, r := range svc.RealServers {
		entry.Destinations = append(entry.Destinations, ipvs.DestinationEntry{Destination: r.Destination})
		verdicts[r.DestKey] = health.Verdict{State: health.Up, Since: now, Weight: 1}
	}
	results := func(ipvs.Key, func(netip.Addr) bool) iter.Seq2[ipvs.DestKey, healthcheck.LastCheck] {
		return func(yield func(ipvs.DestKey, healthcheck.LastCheck) bool) {
			for i := range svc.RealServers {
				if !yield(svc.RealServers[i].DestKey, healthcheck.LastCheck{Type: "http", When: now}) {
					return
				}
			}
		}
	}
	return func() *view {
		local := newServiceCursor([]ipvs.ServiceEntry{entry}, results)
		return &view{base: &f.Spec, full: &f.Spec, now: now, local: local, tables: map[string]tableCounters{"": local.table},
			since: serviceTimes{first: now}, health: health.View{svc.Key: {Servers: verdicts}}}
	}
}

func BenchmarkSurvey(b *testing.B) {
	newView := largeView(b, 1000)
	b.ReportAllocs()
	for b.Loop() {
		tally, out, services := new(verdict.Tally), make(plannedwork.Servers), make(incident.Services)
		newView().eachService(func(svc *api.Service) {
			tally.Add(svc)
			out.Add(svc)
			services.Add(svc)
		})
	}
}
