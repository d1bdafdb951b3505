// Package boottime reads the clock on which leases are measured.
package boottime

import (
	"time"

	"golang.org/x/sys/unix"
)

// Now returns the time of CLOCK_BOOTTIME. Simulations replace it.
var Now = func() time.Duration {
	var ts unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &ts); err != nil {
		panic("no clock for leases: " + err.Error()) // cannot happen since Linux 2.6.39
	}
	return time.Duration(ts.Nano())
}
