package health

import (
	"log/slog"
	"syscall"
	"testing"
	"time"

	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/api/spec"
)

func TestMissingProgramIsReportedAndStillFails(t *testing.T) {
	e, x := &Engine{log: slog.New(slog.DiscardHandler)}, new(target)
	x.Check = new(spec.Check)
	for _, tc := range []struct {
		err               error
		reported, ignored bool
	}{
		{&healthcheck.SetupError{Err: syscall.ENOENT}, true, false},
		{nil, false, false},
		{&healthcheck.SetupError{Err: syscall.EMFILE}, true, true},
		{syscall.ECONNREFUSED, false, false},
	} {
		ignored := e.cannotRun(x, tc.err, time.Now())
		if reported := x.blocked.Load() != nil; reported != tc.reported || ignored != tc.ignored {
			t.Errorf("%v: reported %t, ignored %t", tc.err, reported, ignored)
		}
	}
}
