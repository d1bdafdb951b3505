package impact

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/api/spec/loss"
	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/ipvs"
)

func TestOutages(t *testing.T) {
	const site = `
vips: [192.0.2.10]
services:
  - {name: web, address: 192.0.2.10, port: 80, checks: tcp, min_servers: 2, real_servers: [10.0.0.1, 10.0.0.2, 10.0.0.3, 10.0.0.4]}
  - {name: dns, address: 192.0.2.10, port: 53, pool: names}
  - {name: ftp, address: 192.0.2.10, port: [21, 5000-5100], min_servers: 1, real_servers: [10.0.3.1]}
listeners: [{address: 0.0.0.0, port: 80}]
pools: [{name: app, port: 80, checks: http, min_servers: 1,
   real_servers: [{name: a, address: 10.0.1.1}, {name: b, address: 10.0.1.2}]}]
routes: [{pool: app}]
`
	vip := netip.MustParseAddr("192.0.2.10")
	members := []spec.Member{{Name: "n1", Pool: "names", Address: netip.MustParseAddr("10.0.2.1"), Weight: 1, VIPs: []netip.Addr{vip}}}
	read := func(text string) spec.Spec {
		t.Helper()
		f, err := spec.ParseSpec("test", []byte(text))
		if err != nil {
			t.Fatal(err)
		}
		return f.Spec.WithMembers(members)
	}
	old := read(site)
	results := &health.Service{Servers: make(map[ipvs.DestKey]health.Verdict)}
	for i, state := range []health.State{health.Up, health.Up, health.Up, health.Down} {
		results.Servers[old.Services[0].RealServers[i].DestKey] = health.Verdict{State: state}
	}
	for _, tc := range []struct {
		from, to string
		want     string // in the first outage; "" for none
		limited  bool
	}{
		{"10.0.0.1, ", "", "", false},
		{"10.0.0.1, 10.0.0.2, 10.0.0.3, 10.0.0.4", "10.0.0.2, 10.0.0.3", "", false},
		{"10.0.0.1, 10.0.0.2", "{address: 10.0.0.1, drain: true}", `"web" is left with 1 of 3`, true},
		{"10.0.0.1, 10.0.0.2", "{address: 10.0.0.1, weight: 0}", `"web" is left with 1 of 3`, true},
		{"10.0.0.1, 10.0.0.2", "10.0.9.1, 10.0.9.2", "until the new ones pass their checks", true},
		{"min_servers: 2, real_servers: [10.0.0.1, 10.0.0.2, ", "min_servers: 1, real_servers: [", "", false},
		{"min_servers: 2, real_servers: [10.0.0.1, 10.0.0.2, ", "real_servers: [", "min_servers: 2", true},
		{"min_servers: 2", "min_servers: 4", "", false},
		{"min_servers: 2, ", "", "", false},
		{"checks: tcp", "checks: http", "", false},
		{"address: 192.0.2.10, port: 80", "address: 192.0.2.1, port: 80", `"web" is removed`, true},
		{"vips: [192.0.2.10]", "vips: []", "loses its VIP", true},
		{"5000-5100", "5000-5099", `"ftp"`, true},
		{"5000-5100", "5000-5050, 5051-5200", "", false},
		{"pool: names", "pool: nmaes", `"dns" is left with 0 of 1`, false},
		{"routes", "drained: [b]\nroutes", "", false},
		{"routes", "drained: [a]\nroutes", `pool "app" is left with 0 of 1`, true},
		{"10.0.1.1", "10.0.1.9", `pool "app" is left with 0 of 1 serving real servers until`, true},
		{"app, port: 80", "app, port: 88", `pool "app" is left with 0 of 1`, true},
		{"name: a,", "name: c,", "", false},
		{"app", "other", `pool "app" is removed`, true},
	} {
		next := read(strings.ReplaceAll(site, tc.from, tc.to))
		impacts := append(serviceImpacts(&old, &next, loss.Of(&old, &next), health.View{old.Services[0].Key: results}, prospects{}),
			poolImpacts(&old.Distribution, &next.Distribution, members, map[string]bool{"app/b": true})...)
		var got Outage
		for i := range impacts {
			if o, ok := impacts[i].outage(); ok && got.Text == "" {
				got = o
			}
		}
		if !strings.Contains(got.Text, tc.want) || (got.Text == "") != (tc.want == "") || got.Limited != tc.limited {
			t.Errorf("%q for %q: got %+v, want %q", tc.to, tc.from, got, tc.want)
		}
	}
}

func TestRemovedVIPWithoutServices(t *testing.T) {
	const pools = "listeners: [{address: 0.0.0.0, port: 80}]\npools: [{name: app, port: 80, min_servers: 1}]\nroutes: [{pool: app}]\n"
	for more, limited := range map[string]bool{"": false, pools: true} {
		f, err := spec.ParseSpec("test", []byte("vips: [192.0.2.10]\nservices: []\n"+more))
		if err != nil {
			t.Fatal(err)
		}
		if kept := addressImpacts(&f.Spec, loss.Of(&f.Spec, &f.Spec)); len(kept) > 0 {
			t.Errorf("without a change: %+v", kept)
		}
		impacts := addressImpacts(&f.Spec, loss.Of(&f.Spec, &spec.Spec{Distribution: f.Spec.Distribution}))
		if len(impacts) != 1 {
			t.Fatalf("got %+v", impacts)
		}
		if o, ok := impacts[0].outage(); !ok || o.Limited != limited {
			t.Errorf("got %+v, want limited %t", o, limited)
		}
	}
}

func TestNewPortIsNotAnOutage(t *testing.T) {
	service := func(port string) *spec.Service {
		f, err := spec.ParseSpec("test", []byte(`{vips: [192.0.2.10], services: [{name: web, address: 192.0.2.10, port: 80, checks: tcp,
			min_servers: 1, forwarding: masquerade, real_servers: [{address: 10.0.0.11, port: `+port+"}]}]}"))
		if err != nil {
			t.Fatal(err)
		}
		return &f.Spec.Services[0]
	}
	was := service("81")
	results := &health.Service{Servers: map[ipvs.DestKey]health.Verdict{was.RealServers[0].DestKey: {State: health.Up}}}
	x := serviceImpact(was, service("82"), results, prospects{})
	if o, ok := x.outage(); ok {
		t.Error(o.Text)
	}
}
