package handover

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
)

// A change of roles during a failure of the synchronisation is logged, but must not look like a recovery.
func TestRecoveryIsLoggedAfterTheFailure(t *testing.T) {
	var log strings.Builder
	failure := errors.New("blocked")
	h := &Handover{o: Options{Log: slog.New(slog.NewTextHandler(&log, nil))}, err: failure, roles: "master"}
	for want, err := range []error{failure, nil} {
		h.report(err)
		if got := strings.Count(log.String(), "is running"); got != want {
			t.Fatalf("error %v: logged %d times, want %d:\n%s", err, got, want, &log)
		}
	}
	if got := strings.Count(log.String(), "error=blocked role="); got != 1 {
		t.Errorf("the change of roles is logged %d times, want once:\n%s", got, &log)
	}
}
