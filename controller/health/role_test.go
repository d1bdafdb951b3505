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
