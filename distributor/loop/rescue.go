package loop

import (
	"errors"
	"runtime/debug"

	"golang.org/x/sys/unix"
)

// ErrPanic is the error of a connection that was reset because its handler panicked.
var ErrPanic = errors.New("internal error")

// panicLogInterval is the minimum time between two stack traces of a loop in the log, in ms.
const panicLogInterval = 10_000

// Rescue recovers from a panic, reports it, and resets c. It must be deferred directly. The loop does so around all events of a connection;
// handlers do so where they work on behalf of another connection.
func (c *Conn) Rescue() {
	v := recover()
	if v == nil {
		return
	}
	c.loop.reportPanic(v)
	if c.flags&closed != 0 {
		return
	}
	defer c.loop.rescue() // the state of the handler may be inconsistent
	defer c.close()
	_ = unix.SetsockoptLinger(int(c.fd), unix.SOL_SOCKET, unix.SO_LINGER, &unix.Linger{Onoff: 1})
	c.lose(ErrPanic)
}

// rescue recovers from a panic that belongs to no connection.
func (l *Loop) rescue() {
	if v := recover(); v != nil {
		l.reportPanic(v)
	}
}

func (l *Loop) reportPanic(v any) {
	l.Panicked()
	if l.panicLogged == 0 || l.now-l.panicLogged >= panicLogInterval {
		l.panicLogged = l.now
		l.log.Error("recovered from a panic; please report this bug", "panic", v, "stack", string(debug.Stack()))
	}
}

// call calls f, and recovers from its panic.
func (l *Loop) call(f func()) {
	defer l.rescue()
	f()
}

func (c *Conn) readGuarded() {
	defer c.Rescue()
	c.read()
}
