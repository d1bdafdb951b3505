package status

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/cmd/drover/internal/output"
	"github.com/drover-lb/drover/cmd/internal/api"
	"github.com/drover-lb/drover/cmd/internal/verdict"
	"github.com/drover-lb/drover/distributor/balance"
)

func TestOnlyFailedServersCauseWarnings(t *testing.T) {
	got := serverNotes([]balance.Status{{Name: "db", Servers: []balance.ServerStatus{
		{Name: "a", State: "up"},
		{Name: "b", State: "down", Reason: "the tcp check reports another role", OtherRole: true},
		{Name: "c", State: "down", Reason: "the tcp check failed"},
		{Name: "d", State: "off", Drained: true},
	}}})
	want := []string{
		"db/b is not used: the tcp check reports another role",
		"WARNING: db/c is down: the tcp check failed",
		"db/d gets no new requests until drover undrain ends its drain",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// drover status --check prints the counts of the verdict.
func TestHeadlineAndVerdictCountReplicasAlike(t *testing.T) {
	const want = "1 pool, 1 of 3 real servers in"
	replica := balance.ServerStatus{State: "down", OtherRole: true}
	d := &api.Distributor{Pools: []balance.Status{{Name: "db", Servers: []balance.ServerStatus{{State: "up"}, replica, replica}}}}
	v := verdict.OfDistributor(d)
	if v.State != api.Healthy || v.Counts != want {
		t.Errorf("got %s with %q, want healthy with %q", v.State, v.Counts, want)
	}
	var b strings.Builder
	var plain output.Paint
	if err := printDistributor(&b, d, &v, plain, time.Now()); err != nil || !strings.Contains(b.String(), want) {
		t.Errorf("%v, want %q in:\n%s", err, want, &b)
	}
}
