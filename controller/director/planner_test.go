package director

import (
	"context"
	"net/netip"
	"strings"
	"testing"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/ipvs"
)

func specWithPool(t *testing.T, pool string) *spec.Spec {
	t.Helper()
	f, err := spec.ParseSpec("site.yaml", []byte("vips: [192.0.2.10]\n"+
		"services: [{name: web, address: 192.0.2.10, port: 80, scheduler: wrr, pool: "+pool+"}]"))
	if err != nil {
		t.Fatal(err)
	}
	return &f.Spec
}

func TestJoiningPools(t *testing.T) {
	members := []spec.Member{{Pool: "blue"}, {Pool: "green"}, {Pool: "ready", VIPs: []netip.Addr{netip.MustParseAddr("192.0.2.10")}}}
	for pool, want := range map[string]string{
		"blue":                 "", // its member lacks the VIP regardless of the change
		"green":                "green",
		"{blue: 95, green: 5}": "green",
		"{blue: 95, ready: 5}": "",
		"{blue: 95, empty: 5}": "",
	} {
		if got := strings.Join(joiningPools(specWithPool(t, "blue"), specWithPool(t, pool), members), " "); got != want {
			t.Errorf("pool: %s: got %q, want %q", pool, got, want)
		}
	}
}

func TestDryRunNamesOmittedMembers(t *testing.T) {
	simulate(t, func(w *world) {
		p := newSimPool(w, "")
		p.join("m1", "web1")
		p.settle()
		f, err := spec.ParseSpec("site.yaml", []byte(strings.ReplaceAll(poolSite, "192.0.2.100", "192.0.2.101")))
		w.must(err)
		planner := *w.director(p.leader()).Planner
		planner.list = func(context.Context) ([]ipvs.ServiceEntry, error) { return nil, nil }
		out, err := planner.DryRun(w.t.Context(), &f.Spec)
		w.must(err)
		if !strings.Contains(string(out), "the plan omits the effect on the members of pool web") {
			w.t.Errorf("got %s", out)
		}
	})
}
