package alarm

import (
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"
)

func TestAlarmExpiresWithItsTimer(t *testing.T) {
	var a Alarm
	defer a.Close()
	for range 2 {
		<-a.After(time.Millisecond)
		for ready := 0; ready != 1; { // a signal can interrupt the call
			ready, _ = unix.Poll([]unix.PollFd{{Fd: int32(a.fd), Events: unix.POLLIN}}, -1)
		}
	}
	a.Set(time.Hour)
	if ready, _ := unix.Poll([]unix.PollFd{{Fd: int32(a.fd), Events: unix.POLLIN}}, 0); ready == 1 {
		t.Error("an alarm that was set again is still expired")
	}
}

func TestTimersDoNotDependOnTheAlarm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var a Alarm
		defer a.Close()
		for _, d := range []time.Duration{0, time.Minute, 2 * time.Hour} {
			began := time.Now()
			if took := (<-a.After(d)).Sub(began); took != d {
				t.Errorf("a timer of %s took %s", d, took)
			}
		}
	})
}
