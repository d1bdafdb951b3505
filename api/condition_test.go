package api

import (
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/admin"
)

func TestConditionOf(t *testing.T) {
	check, written := Reason{Source: "check"}, Reason{Source: "specification"}
	code := func(code string) []Reason { return []Reason{{Code: code}} }
	for _, tc := range []struct {
		name   string
		server Server
		want   Condition
	}{
		{"in service", Server{State: admin.In}, Serving},
		{"it only fails a check on trial", Server{State: admin.In, Health: "down", Reasons: code(ReasonUnproven)}, Serving},
		{"panic mode", Server{State: admin.In, Health: "down"}, Kept},
		{"clients cannot reach it", Server{State: admin.In, Reasons: code(ReasonUnreachable)}, Kept},
		{"it is down, and has weight 0", Server{State: admin.Drained, Health: "down"}, Failed},
		{"it is missing", Server{State: Out}, Failed},
		{"the agent of a listed server has left", Server{State: Out, Listed: true, Reasons: code(ReasonLeft)}, Failed},
		{"a member has left", Server{State: Out, Reasons: code(ReasonLeft)}, Withdrawn},
		{"it is drained, and down", Server{State: admin.Drained, Health: "down", Drain: new(Drain)}, Withdrawn},
		{"a replica", Server{State: Out, Health: "down", Reasons: code(ReasonOtherRole)}, Idle},
		{"a replica that is still in the kernel", Server{State: admin.In, Health: "down", Reasons: code(ReasonOtherRole)}, Idle},
		{"its check assigns weight 0", Server{State: admin.Drained, Reasons: code(ReasonIdle)}, Idle},
		{"it is a reserve", Server{State: admin.Drained, Reasons: code(ReasonReserve)}, Idle},
		{"its first check is pending", Server{State: admin.Drained, Reasons: []Reason{check}}, Waiting},
		{"it would keep weight 0 after that check", Server{State: admin.Drained, Reasons: []Reason{check, written}}, Withdrawn},
		{"no reason", Server{State: admin.Drained}, Withdrawn},
	} {
		svc := Service{Servers: []Server{tc.server}}
		svc.SetConditions()
		got, wantState := svc.Servers[0], tc.server.State
		if tc.want == Failed {
			wantState = Out
		}
		if got.Condition != tc.want || got.State != wantState || svc.Count(tc.want) != 1 {
			t.Errorf("%s: got %s and %s, want %s and %s", tc.name, got.Condition, got.State, tc.want, wantState)
		}
	}
}

func TestFaultyConditions(t *testing.T) {
	for c, want := range map[Condition]bool{Serving: false, Kept: true, Failed: true, Withdrawn: false, Idle: false, Waiting: false} {
		if c.Faulty() != want {
			t.Errorf("%s: got %t", c, !want)
		}
	}
}

// A server that fails in the table has not been failing since it was added.
func TestConditionSince(t *testing.T) {
	added, failed := new(time.Unix(100, 0)), new(time.Unix(900, 0))
	for name, tc := range map[string]struct {
		health  string
		reasons []Reason
		want    *time.Time
	}{
		"serving":     {"up", nil, added},
		"panic mode":  {"down", []Reason{{Source: "gossip", Since: added}, {Source: "check", Since: failed}}, failed},
		"lost agent":  {"up", []Reason{{Source: "check", Since: added}, {Code: ReasonUnmonitored, Since: failed}}, failed},
		"no reason":   {"down", nil, nil},
		"unreachable": {"", []Reason{{Code: ReasonUnreachable}}, nil},
	} {
		d := Server{State: admin.In, Since: added, Health: tc.health, Reasons: tc.reasons}
		if got := d.ConditionSince(); got != tc.want {
			t.Errorf("%s: since %v, want %v", name, got, tc.want)
		}
	}
}
