package health

import (
	"errors"
	"syscall"
	"testing"

	"github.com/drover-lb/drover/api/spec"
)

func TestCauseOfACheckThatSelectsARole(t *testing.T) {
	declined := &ReplyError{Err: &DeclinedError{Err: errors.New("status 503")}}
	refused := &ReplyError{Err: syscall.ECONNREFUSED}
	for _, c := range []struct {
		name    string
		results []error
		second  bool // another check fails
		want    Cause
	}{
		{"a replica", []error{declined}, false, CauseOtherRole},
		{"one lost probe", []error{declined, refused}, false, CauseOtherRole},
		{"it has stopped", []error{declined, refused, refused}, false, CauseRefused},
		{"its database fails", []error{declined}, true, CauseTimeout},
	} {
		t.Run(c.name, func(t *testing.T) {
			role := &target{track: Track{State: Down}}
			role.Check = &spec.Check{SelectsRole: true, Fall: 2}
			for _, err := range c.results {
				role.recordCause(err)
			}
			targets := []*target{role}
			if c.second {
				other := &target{track: Track{State: Down}, cause: CauseTimeout}
				other.Check = &spec.Check{}
				targets = append(targets, other)
			}
			if got := worst(targets).cause; got != c.want {
				t.Errorf("got %s, want %s", got, c.want)
			}
		})
	}
}
