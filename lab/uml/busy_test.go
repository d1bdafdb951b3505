package uml

import (
	"context"
	"runtime"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/testutil/polltest"
)

func used(t *testing.T) time.Duration {
	t.Helper()
	var u unix.Rusage
	if err := unix.Getrusage(unix.RUSAGE_SELF, &u); err != nil {
		t.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// The host starts its loops when the guest requests them; they end after the given time, or with the guest.
func TestKeepBusy(t *testing.T) {
	share := t.TempDir()
	t.Setenv(envJob, share)
	procs := runtime.GOMAXPROCS(0)
	host, end := context.WithCancel(t.Context())
	defer end()
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		serveBusy(host, share)
	}()
	before := used(t)
	if err := KeepBusy(t.Context(), 1, 400*time.Millisecond); err != nil {
		t.Fatal(err)
	}
	if d := used(t) - before; d < 50*time.Millisecond {
		t.Errorf("the processors were busy for %s only", d)
	}
	if err := writeJSON(share, busyFile, busy{1, time.Minute}); err != nil {
		t.Fatal(err)
	}
	polltest.Until(t, "the host starts the loops", func() bool { return runtime.GOMAXPROCS(0) != procs })
	end()
	select {
	case <-ended:
	case <-time.After(20 * time.Second):
		t.Fatal("the loops live on without their guest")
	}
	if n := runtime.GOMAXPROCS(0); n != procs {
		t.Errorf("%d processors for Go, %d before", n, procs)
	}
	for _, bad := range []struct {
		loops int
		d     time.Duration
	}{{MaxLoops + 1, time.Second}, {1, MaxBusy + 1}, {-1, time.Second}} {
		if KeepBusy(t.Context(), bad.loops, bad.d) == nil {
			t.Errorf("%v was taken", bad)
		}
	}
}

// An idle machine is not reported as busy.
func TestKeepBusyWithoutHost(t *testing.T) {
	t.Setenv(envJob, t.TempDir())
	if err := KeepBusy(t.Context(), 1, 200*time.Millisecond); err == nil {
		t.Error("no error")
	}
}
