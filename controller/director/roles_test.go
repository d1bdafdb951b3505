package director

import (
	"log/slog"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/cluster/election"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
)

// A role has its start time, and each change is signalled.
func TestRoleOfGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &role{group: "g", updated: make(chan struct{}, 1), changed: make(chan struct{})}
		_, _, changed := s.get()
		began := time.Now()
		s.set(election.RoleChange{Group: "g", Role: election.Active, Epoch: 3, Why: "first"})
		select {
		case <-changed:
		default:
			t.Error("the change is not signalled")
		}
		time.Sleep(time.Second)
		s.set(election.RoleChange{Group: "g", Role: election.Active, Epoch: 4, Why: "again"}) // does not block
		if r, since, _ := s.get(); r.Epoch != 4 || r.Why != "again" || since != began {
			t.Errorf("%+v since %s", r, since)
		}
		s.set(election.RoleChange{Group: "g", Role: election.Yielding})
		if r, since, _ := s.get(); r.Role != election.Yielding || since != began.Add(time.Second) {
			t.Errorf("%+v since %s", r, since)
		}
		if len(s.updated) != 1 {
			t.Error("the update is not signalled")
		}
	})
}

func TestOnlyForcedRoleChangesWarn(t *testing.T) {
	for _, tc := range []struct {
		name       string
		change     election.RoleChange
		restarting bool
		want       slog.Level
	}{
		{"a lost lease", election.RoleChange{Role: election.Yielding}, false, slog.LevelWarn},
		{"a handover", election.RoleChange{Role: election.Yielding, Planned: true}, false, slog.LevelInfo},
		{"a contested handover", election.RoleChange{Role: election.Yielding, Planned: true, Contested: true}, false, slog.LevelWarn},
		{"a restart", election.RoleChange{Role: election.Yielding}, true, slog.LevelInfo},
		{"an election", election.RoleChange{Role: election.Active}, false, slog.LevelInfo},
		{"no majority", election.RoleChange{Role: election.Active, Alone: true}, false, slog.LevelWarn},
	} {
		var events eventRecorder
		r := newRoles(nil, rolesOptions{o: new(clusterconf.Options), events: events.event, vipsOf: func(string) []netip.Addr { return nil },
			impaired: func(string) bool { return false }, restarting: func() bool { return tc.restarting }})
		r.report(t.Context(), tc.change, nil)
		if len(events.list) != 1 || events.list[0].Level != tc.want {
			t.Errorf("%s: got %+v, want the level %s", tc.name, events.list, tc.want)
		}
	}
}
