package quorum

import (
	"testing"
	"time"

	"github.com/drover-lb/drover/cluster/election"
	"github.com/drover-lb/drover/cluster/lease"
)

// Only a permission to serve without a majority that outlasts the restart of the last other voter allows that restart.
func TestPermissionMustOutlastRestart(t *testing.T) {
	now := lease.Now()
	for until, want := range map[time.Duration]bool{0: true, now + time.Second: true, now + time.Hour: false, election.Forever: false} {
		st := election.Status{Holder: "d1", Voters: election.VoterList{Old: "d1,d2,w1", New: "d1,d2,w1"}, AloneUntil: until}
		if got := needs(&st, "w1", map[string]string{"d2": election.NoResponse}); got != want {
			t.Errorf("with %s left, d1 needs w1: %t, want %t", until-now, got, want)
		}
	}
}
