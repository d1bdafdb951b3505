package status

import (
	"strings"
	"testing"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/verdict"
	"github.com/drover-lb/drover/internal/admin"
)

// drover status --check prints the counts of the verdict.
func TestHeadlineAndVerdictCountReplicasAlike(t *testing.T) {
	const want = "1 pool, 1 of 3 real servers in"
	replica := admin.BalanceServerStatus{State: "down", OtherRole: true}
	d := &api.Distributor{Pools: []admin.BalanceStatus{{Name: "db", Servers: []admin.BalanceServerStatus{{State: "up"}, replica, replica}}}}
	v := verdict.OfDistributor(d)
	if v.State != admin.Healthy || v.Counts != want {
		t.Errorf("got %s with %q, want healthy with %q", v.State, v.Counts, want)
	}
	var b strings.Builder
	if err := printDistributor(&b, d, &Director{Result: v, Services: new(api.Services)}); err != nil || !strings.Contains(b.String(), want) {
		t.Errorf("%v, want %q in:\n%s", err, want, &b)
	}
}
