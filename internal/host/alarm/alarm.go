// Package alarm makes frequent timers punctual, which also makes them cheaper.
//
// The Go runtime waits for timers with epoll, in whole milliseconds, so it is up to one late. Meanwhile its monitor thread wakes every
// 70 µs. A timerfd in the same epoll set ends the wait on time. Nothing reads it, and the timer works without it.
package alarm

import (
	"os"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Alarm wakes the runtime at one time. The zero value is ready. It is not safe for concurrent use.
type Alarm struct {
	file *os.File // keeps fd in the runtime's epoll set; nil before the first use, or after an error
	fd   int
}

// Set replaces the time of the alarm with d from now.
func (a *Alarm) Set(d time.Duration) {
	const margin = 20 * time.Microsecond // for a timer that is set just after the alarm
	if d <= 0 || d > time.Hour || !a.open() {
		return
	}
	spec := unix.ItimerSpec{Value: unix.NsecToTimespec(int64(d + margin))}
	// An ordinary system call would wake the monitor thread.
	_, _, _ = unix.RawSyscall6(unix.SYS_TIMERFD_SETTIME, uintptr(a.fd), 0, uintptr(unsafe.Pointer(&spec)), 0, 0, 0)
}

// After is [time.After], with the alarm set to the same time. Use it instead of resetting a timer, which still wakes the runtime at the
// earlier time.
func (a *Alarm) After(d time.Duration) <-chan time.Time {
	a.Set(d)
	return time.After(d)
}

func (a *Alarm) open() bool {
	if a.file != nil {
		return true
	}
	fd, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_CLOEXEC|unix.TFD_NONBLOCK)
	if err != nil {
		return false
	}
	a.file, a.fd = os.NewFile(uintptr(fd), "alarm"), fd
	return true
}

// Close releases the file descriptor.
func (a *Alarm) Close() {
	if a.file != nil {
		_ = a.file.Close()
	}
	a.file = nil
}
