package loop

import (
	"errors"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Times in ms for which a loop waits without informing the Go runtime. See [Loop.wait].
const (
	hiddenWait = 8
	// steadyWait applies while pauses are shorter than it. Under such a light load, the runtime's monitor costs less if it keeps running
	// than if it starts again after each pause.
	steadyWait = 40
)

// setClock sets the time of the turn.
func (l *Loop) setClock(t time.Duration) {
	now := t.Milliseconds() + 1
	if now-l.now > hiddenWait {
		l.pause = now - l.now
	}
	l.now = now
}

func (l *Loop) hiddenLimit() int {
	if 0 < l.pause && l.pause < steadyWait {
		return steadyWait
	}
	return hiddenWait
}

// wait waits for events for up to ms milliseconds; -1 means forever. First it blocks in a raw system call, which looks like a computation
// to the Go runtime. If the runtime knew, its monitor would take away the processor (P) and look for blocked threads every 20 µs, which
// costs a tenth of the CPU time of a loop under load. The scheduler and the garbage collector interrupt the call with a signal.
func (l *Loop) wait(ms int) (int, error) {
	limit := l.hiddenLimit()
	if ms >= 0 {
		limit = min(ms, limit)
	}
	if n, err := l.waitHidden(limit); n > 0 || err != nil || ms == limit {
		return n, err
	}
	if ms > 0 {
		ms -= limit
	}
	n, err := unix.EpollWait(l.epfd, l.events, ms)
	if errors.Is(err, unix.EINTR) {
		return 0, nil
	}
	return n, err
}

func (l *Loop) waitHidden(ms int) (int, error) {
	for end := l.now + int64(ms); ; {
		n, _, errno := unix.RawSyscall6(unix.SYS_EPOLL_PWAIT, uintptr(l.epfd), uintptr(unsafe.Pointer(&l.events[0])), uintptr(len(l.events)),
			uintptr(ms), 0, 0)
		if errno == 0 {
			return int(n), nil
		}
		if errno != unix.EINTR {
			return 0, errno
		}
		ms = int(end - time.Since(started).Milliseconds() - 1)
		if ms <= 0 {
			return 0, nil
		}
	}
}
