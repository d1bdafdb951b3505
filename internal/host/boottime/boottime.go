// Package boottime reads the clock on which leases are measured.
package boottime

import (
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Now returns the time of CLOCK_BOOTTIME. Simulations replace it.
var Now = func() time.Duration {
	var ts unix.Timespec
	// A raw call does not wake the runtime's monitor thread for each message about a lease.
	if _, _, errno := unix.RawSyscall(unix.SYS_CLOCK_GETTIME, unix.CLOCK_BOOTTIME, uintptr(unsafe.Pointer(&ts)), 0); errno != 0 {
		panic("no clock for leases: " + errno.Error()) // cannot happen since Linux 2.6.39
	}
	return time.Duration(ts.Nano())
}
