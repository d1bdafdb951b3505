package status

import (
	"slices"
	"testing"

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
