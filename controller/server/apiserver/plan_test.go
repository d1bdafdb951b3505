package apiserver

import (
	"context"
	"encoding/json"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/kernel/kerneltest"
	"github.com/drover-lb/drover/internal/testutil/runtest"
	"github.com/drover-lb/drover/ipvs"
)

// listing is a kernel that supports only the listing of its table.
type listing struct {
	*tableKernel
	from *kerneltest.Kernel
}

func (l listing) Services(ctx context.Context) ([]ipvs.ServiceEntry, error) {
	return l.from.Services(ctx)
}

// drover apply --dry-run prints the same as drover plan: a drained server that was removed from the table stays removed.
func TestDryRunMatchesPlan(t *testing.T) {
	const text = `
director: {interface: eth0, ownership: listed}
vips: [192.0.2.10]
services:
  - name: web
    address: 192.0.2.10
    port: 80
    scheduler: wlc
    real_servers: [{address: 10.0.0.11, drain: {then: remove, settle: 1s}}, 10.0.0.12]
`
	synctest.Test(t, func(t *testing.T) {
		f, err := spec.Parse("director.yaml", []byte(text))
		if err != nil {
			t.Fatal(err)
		}
		k := kerneltest.New("lo", "eth0")
		d := standalone(t, text, k, listing{from: k})
		defer runtest.Start(t, d.director.Controller.Run)()
		time.Sleep(10 * time.Second) // the drain ends
		expect := func(s *spec.Spec, want string) {
			t.Helper()
			out, err := d.director.Planner.DryRun(t.Context(), s)
			if err != nil {
				t.Fatal(err)
			}
			var got string
			if err := json.Unmarshal(out, &got); err != nil || got != want {
				t.Errorf("%v: got\n%swant\n%s", err, got, want)
			}
		}
		expect(&f.Spec, "# nothing to do\n")
		next := f.Spec.Clone()
		next.Services[0].Scheduler = "rr"
		expect(&next, "-E -t 192.0.2.10:80 -s rr  # was -s wlc\n# services: 1 changed\n# - web: scheduler: wlc\n# + web: scheduler: rr\n")
	})
}
