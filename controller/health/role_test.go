package health

import (
	"errors"
	"syscall"
	"testing"

	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/conf/checks"
)

func TestCauseOfACheckThatSelectsARole(t *testing.T) {
	declined := &healthcheck.ReplyError{Err: &healthcheck.DeclinedError{Err: errors.New("status 503")}}
	refused := &healthcheck.ReplyError{Err: syscall.ECONNREFUSED}
	for _, c := range []struct {
		name    string
		results []error
		second  bool // another check fails
		want    healthcheck.Cause
	}{
		{"a replica", []error{declined}, false, healthcheck.CauseOtherRole},
		{"one lost probe", []error{declined, refused}, false, healthcheck.CauseOtherRole},
		{"it has stopped", []error{declined, refused, refused}, false, healthcheck.CauseRefused},
		{"its database fails", []error{declined}, true, healthcheck.CauseTimeout},
	} {
		t.Run(c.name, func(t *testing.T) {
			role := &target{track: Track{State: Down}}
			role.Check = &spec.Check{Check: checks.Check{SelectsRole: true, Fall: 2}}
			for _, err := range c.results {
				role.recordCause(err)
			}
			targets := []*target{role}
			if c.second {
				other := &target{track: Track{State: Down}, cause: healthcheck.CauseTimeout}
				other.Check = &spec.Check{}
				targets = append(targets, other)
			}
			if got := worst(targets).cause; got != c.want {
				t.Errorf("got %s, want %s", got, c.want)
			}
		})
	}
}

// The steps are those of [TestProvisionalFailures].
func TestServersWithAnotherRoleGetNothing(t *testing.T) {
	const role = "checks: {type: http, selects_role: true}"
	for _, tc := range []struct{ name, options, steps string }{
		{"no primary", role, "uoo 5s 1xx; ooo 5s xxx"},
		{"a written threshold", role + ", health: {panic_threshold: 50}", "uoo 5s 1xx; ooo 5s xxx; sss 1m xxx"},
		{"a written threshold and a lost network", role + ", health: {panic_threshold: 50}", "uoo 5s 1xx; sss 1m 1xx"},
		{"a restart", role + ", health: {panic_threshold: 50}", "uoo 5s 1xx; restart 20ms 1xx; reboot 10s 1xx"},
		{"a new check that passes nowhere", "checks: http", "ooo 5s 111; role 5s xxx"},
	} {
		t.Run(tc.name, func(t *testing.T) { playSteps(t, tc.options, threeAddresses, tc.steps) })
	}
}
