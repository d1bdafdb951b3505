//go:build kernel

package uml

import (
	"runtime"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// A timer that expires while the kernel is becoming idle still wakes it.
func TestTimerWakesIdleGuest(t *testing.T) {
	runtime.LockOSThread() // never unlocked, so that no other test gets the setting
	if err := unix.Prctl(unix.PR_SET_TIMERSLACK, 1, 0, 0, 0); err != nil {
		t.Fatal(err)
	}
	var missed []time.Duration
	for i := range 2000 {
		begin, duration := time.Now(), unix.NsecToTimespec(int64(i)*100)
		_ = unix.Nanosleep(&duration, nil) // a signal only makes it shorter
		// A busy host also causes delays, but rarely three of one second.
		if took := time.Since(begin); took.Round(100*time.Millisecond) == time.Second {
			missed = append(missed, took)
		}
		if len(missed) == 3 {
			t.Fatalf("three of %d sleeps of less than 1 ms took %v", i+1, missed)
		}
	}
}
