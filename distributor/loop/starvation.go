package loop

import (
	"net/netip"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// starvation is the state of a loop that cannot accept connections because of a lack of file descriptors or memory. Clients wait in the
// backlog.
type starvation struct {
	parked  []parked
	starved int64 // when accepting last failed; 0: no shortage
	pausing bool  // acceptAgain is scheduled
}

// parked is a connection with one of the last file descriptors, which are reserved for connections to servers. It is served when others are
// free.
type parked struct {
	listener *Listener
	fd       int
	from     netip.AddrPort
}

// settled is how long accepting must succeed before a shortage counts as over, in ms. Under load, shortages are intermittent.
const settled = 5000

// starving is the number of loops that cannot accept connections. They share the limits of the process, and log each change only once.
var starving atomic.Int64

// starve stops accepting for one tick. Otherwise the event would be repeated immediately.
func (l *Loop) starve(errno unix.Errno) {
	if l.starved == 0 {
		if starving.Add(1) == 1 {
			l.log.Warn("cannot accept more connections; clients wait", "error", errno, "open", l.open)
		}
	}
	l.starved = l.now
	if l.pausing {
		return
	}
	l.pausing = true
	for fd := range l.listeners {
		l.control(unix.EPOLL_CTL_MOD, int(fd), 0, 0)
	}
	l.after(tick, l.acceptAgain)
}

// Starved reports whether the loop has recently lacked the resources to accept a connection.
func (l *Loop) Starved() bool { return l.starved != 0 && l.now-l.starved <= 2*tick }

// after runs f on the goroutine of the loop in ms milliseconds.
func (l *Loop) after(ms int64, f func()) {
	time.AfterFunc(time.Duration(ms)*time.Millisecond, func() { l.Do(f) })
}

// acceptAgain serves the parked connections, and then resumes accepting.
func (l *Loop) acceptAgain() {
	l.pausing = false
	for len(l.parked) > 0 {
		p := l.parked[0]
		fd, err := unix.FcntlInt(uintptr(p.fd), unix.F_DUPFD_CLOEXEC, 0) // returns the lowest free one
		if err != nil || fd >= l.maxFiles-reserved {
			if err == nil {
				unix.Close(fd)
			}
			l.starved, l.pausing = l.now, true
			l.after(tick, l.acceptAgain)
			return
		}
		unix.Close(p.fd)
		l.parked = l.parked[1:]
		p.listener.accept(l, fd, p.from)
	}
	for fd := range l.listeners {
		l.control(unix.EPOLL_CTL_MOD, int(fd), unix.EPOLLIN, 0)
	}
	l.after(settled, func() {
		if l.starved != 0 && l.now-l.starved >= settled {
			l.starved = 0
			if starving.Add(-1) == 0 {
				l.log.Info("accepting connections again")
			}
		}
	})
}

func (l *Loop) closeParked() {
	for _, p := range l.parked {
		unix.Close(p.fd)
	}
	if l.parked = nil; l.starved != 0 {
		starving.Add(-1)
	}
}

// MaxFiles returns the limit of file descriptors of the process.
func (l *Loop) MaxFiles() int { return l.maxFiles }

// Unanswered returns how long nothing has been sent to the peer, including its time in the backlog of the listener.
func (c *Conn) Unanswered() time.Duration {
	info, err := unix.GetsockoptTCPInfo(int(c.fd), unix.IPPROTO_TCP, unix.TCP_INFO)
	if err != nil {
		return 0
	}
	return time.Duration(info.Last_data_sent) * time.Millisecond
}
