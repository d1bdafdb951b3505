package siteview

import (
	"fmt"
	"testing"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/cluster/election"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
)

// The voters of a director in maintenance are not reported as unresponsive, because the director does not query them.
func TestVotesInMaintenance(t *testing.T) {
	st := election.Status{Votes: []election.Vote{{Voter: "d2", Heard: true, Silent: 3 * time.Second}}}
	for eligible, want := range map[bool]string{true: "no response for 3s", false: "not asked, because this director is not eligible"} {
		st.Eligible = eligible
		if got := groupOf(&st, &clusterconf.Options{Name: "d1"}, "", time.Time{}, time.Second).Votes[0].Reason; got != want {
			t.Errorf("eligible %t: %q, want %q", eligible, got, want)
		}
	}
}

// A director that cannot complete a handover must not excuse the outage for as long as that lasts.
func TestMovingEnds(t *testing.T) {
	for _, row := range []struct {
		name string
		role election.Role
		age  time.Duration
		want bool
	}{
		{"just elected", election.Active, time.Second, true},
		{"active", election.Active, api.MoveTime, false},
		{"handing over", election.Yielding, time.Second, true},
		{"stuck in a handover", election.Yielding, api.MoveTime, false},
		{"standby", election.Standby, time.Second, false},
	} {
		st := election.Status{Role: row.role, Since: time.Hour}
		if got := isMoving(&st, 1, st.Since+row.age); got != row.want {
			t.Errorf("%s: moving is %t", row.name, got)
		}
	}
	if st := (election.Status{Role: election.Active}); !isMoving(&st, 1000, api.MoveTime) || isMoving(&st, 100_000, time.Minute) {
		t.Error("many VIPs must extend a move, up to a ceiling")
	}
}

func TestRivals(t *testing.T) {
	var r rivalTimes
	members := []api.Member{{Name: "d1", Active: []string{"a"}}, {Name: "d2", Holds: []string{"192.0.2.10"}}, {Name: "d3"}}
	start := time.Now()
	for _, after := range []time.Duration{0, time.Minute} {
		groups := []api.Group{{Name: "a", Active: "d1", VIPs: []string{"192.0.2.10"}}}
		r.mark(groups, members, "d3", start.Add(after))
		if got := groups[0].Rivals; len(got) != 1 || got[0] != (api.Rival{Name: "d2", Seconds: after.Seconds()}) {
			t.Errorf("after %s: %v", after, got)
		}
	}
}

// For some seconds after a failure, the record of the failed director still states that it is active.
func TestOneActiveDirectorAfterFailover(t *testing.T) {
	members := []api.Member{{Name: "d1", Active: []string{"blue", "green"}}, {Name: "d2", Active: []string{"blue"}}}
	removeFormerHolders(members, []api.Group{{Name: "blue", Active: "d2"}, {Name: "green"}})
	if got := fmt.Sprint(members[0].Active, members[1].Active); got != "[green] [blue]" {
		t.Errorf("active: %s", got)
	}
}
