// Package loop runs connections on event loops, with one goroutine each and direct system calls. In each turn, a loop waits for events,
// reads the received data, sends the pending data, and continues a part of the deferred work. A connection uses memory for buffers only
// while it has pending data.
package loop

import (
	"fmt"
	"log/slog"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// Handler receives the events of a connection, on the thread of its loop.
type Handler interface {
	// Data receives data from the peer. The slice is only valid until Data returns.
	Data(b []byte)
	// End is called when the peer has closed its side. It may still read.
	End()
	// Lost is called when the connection was reset, refused, or could not be established. It is already closed.
	Lost(err error)
	// Drained is called when the kernel has accepted all pending data after the connection was blocked: see [Conn.Blocked].
	Drained()
	// Passed is called when all bytes of [Conn.Pass] have been forwarded.
	Passed()
	// Expired is called when the timeout of [Conn.Expire] has passed.
	Expired()
}

// Accept receives a new connection. It must call [Loop.Adopt] with fd.
type Accept func(l *Loop, fd int, from netip.AddrPort)

const (
	bufferSize = 512 << 10
	usualRead  = 256 << 10
	direct     = 16 << 10 // writes of at least this size are sent immediately instead of being collected
	highWater  = 64 << 10 // collected data is sent when it reaches this size, so that Blocked shows a peer that does not read
	maxEvents  = 512
	tick       = 100 // resolution of timeouts in ms
	// With their framing, these reads fit into buffers of 16 and 4 KiB.
	crowdedRead, smallestRead = 15 << 10, 7 << 9
	// The last file descriptors are reserved for connections to servers: without them, client connections are useless.
	reserved = 8
)

// Loop is an event loop. Unless stated otherwise, its methods must be called on the goroutine of the loop.
type Loop struct {
	ID int
	// Copied and Spliced are called with the number of bytes that were sent. Set them before Run.
	Copied, Spliced func(n int)
	// TurnEnded is called at the end of each turn, and Panicked after a handler has panicked: see [Conn.Rescue]. Set them before Run.
	TurnEnded, Panicked func()

	uring bool
	log   *slog.Logger
	epfd  int
	wake  int // eventfd

	conns    []*Conn // by file descriptor
	expire   []int64 // by file descriptor: timeout in ms since the start; 0: none
	next     int64   // no timeout expires before this time
	looked   int64   // last check of the timeouts
	now      int64
	pause    int64 // last interval between two turns that exceeded hiddenWait, in ms
	serial   uint32
	open     int
	dialed   int // open connections that this side has initiated
	maxFiles int
	cramped  bool // some sockets may have less than smallSocketBuffer

	listeners map[int32]*Listener
	watcher   func() // see [Loop.Watch]
	starvation
	budget
	timers timers
	dirty  []*Conn
	pipe   pipe

	// Only with io_uring:
	ring           *ring
	slots          []byte
	ready          []*Conn       // connections to read from together
	memory         []*Conn       // memory for ready
	turn           []*Conn       // connections of the current batch
	requested      [ringSize]int // bytes to read, by index in turn
	gotOne, putOne func(int, int32)

	events  []unix.EpollEvent
	buf     []byte
	pool    buffers
	iov     [2]unix.Iovec // memory for system calls; not on the stack, which may move
	msg     unix.Msghdr
	from    unix.RawSockaddrAny
	fromLen uint32

	mu    sync.Mutex // guards tasks
	tasks []func()
	ended atomic.Bool

	finishing bool

	panicLogged int64 // when a panic was last logged

	flushers   []Flusher
	plain      []byte // decrypted data for a handler
	handshakes []*handshake
}

// started is the reference time of all loops.
var started = time.Now()

// New returns a loop, which [Loop.Run] runs. If uring is true, it uses io_uring: see [Probe].
func New(id int, uring bool, log *slog.Logger) (*Loop, error) {
	epfd, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("failed to create an epoll instance: %w", err)
	}
	wake, err := unix.Eventfd(0, unix.EFD_CLOEXEC|unix.EFD_NONBLOCK)
	if err != nil {
		unix.Close(epfd)
		return nil, fmt.Errorf("failed to create an eventfd: %w", err)
	}
	l := &Loop{
		ID: id, uring: uring, log: log, epfd: epfd, wake: wake,
		next:      never,
		now:       1,
		listeners: map[int32]*Listener{},
		events:    make([]unix.EpollEvent, maxEvents),
		buf:       make([]byte, bufferSize),
		plain:     make([]byte, plainSize+maxRecord),
		Copied:    func(int) {},
		Spliced:   func(int) {},
		TurnEnded: func() {},
		Panicked:  func() {},
	}
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &limit); err != nil {
		return nil, fmt.Errorf("failed to read the limit for open files: %w", err)
	}
	l.maxFiles = int(min(limit.Cur, 1<<30))
	if err := l.control(unix.EPOLL_CTL_ADD, wake, unix.EPOLLIN, 0); err != nil {
		l.close()
		return nil, err
	}
	return l, nil
}

func (l *Loop) close() {
	unix.Close(l.epfd)
	unix.Close(l.wake)
}

func (l *Loop) control(op, fd int, events uint32, serial uint32) error {
	ev := unix.EpollEvent{Events: events, Fd: int32(fd), Pad: int32(serial)}
	if err := unix.EpollCtl(l.epfd, op, fd, &ev); err != nil {
		return fmt.Errorf("failed to watch a file descriptor: %w", err)
	}
	return nil
}

// Do runs f on the goroutine of the loop. Any goroutine may call it. It returns false if the loop has ended.
func (l *Loop) Do(f func()) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.ended.Load() {
		return false
	}
	l.tasks = append(l.tasks, f)
	if len(l.tasks) == 1 {
		one := [8]byte{0: 1}
		unix.Write(l.wake, one[:]) // fails only if the counter is at its maximum; then the loop wakes up as well
	}
	return true
}

// Stop ends Run, and closes all connections.
func (l *Loop) Stop() { l.Do(func() { l.ended.Store(true) }) }

// Now returns the time since the start of the process, as of the last events.
func (l *Loop) Now() time.Duration { return time.Duration(l.now) * time.Millisecond }

// Finish ends Run after the last connection has been closed.
func (l *Loop) Finish() { l.finishing = true }

// Each calls f for the handler of each connection.
func (l *Loop) Each(f func(Handler)) {
	for _, c := range l.conns {
		if c != nil {
			f(c.handler)
		}
	}
}

// Run processes events until Stop.
func (l *Loop) Run() error {
	defer l.shutdown()
	if l.uring {
		l.useRing()
	}
	for !l.ended.Load() && !(l.finishing && l.open == 0) {
		n, err := l.wait(l.timeout())
		if err != nil {
			return fmt.Errorf("failed to wait for events: %w", err)
		}
		began := time.Since(started)
		l.setClock(began)
		l.spent = 0
		for i := range max(n, 0) {
			l.event(&l.events[i])
		}
		l.receiveAll()
		l.flush()
		if l.hasDeferred() {
			l.runDeferred(began)
			l.flush()
		}
		if l.now >= l.next && l.now-l.looked >= tick {
			l.expireAll()
			l.flush()
		}
		l.call(l.TurnEnded)
	}
	return nil
}

func (l *Loop) shutdown() {
	l.mu.Lock()
	l.ended.Store(true)
	l.mu.Unlock()
	for _, c := range l.conns {
		if c != nil {
			c.close()
		}
	}
	for _, h := range l.handshakes {
		h.stop()
	}
	for fd := range l.listeners {
		unix.Close(int(fd))
	}
	l.closeParked()
	l.pipe.close()
	if l.ring != nil {
		l.ring.close()
	}
	if l.slots != nil {
		unix.Munmap(l.slots)
	}
	l.close()
}

func (l *Loop) timeout() int {
	switch {
	case l.hasDeferred() || len(l.dirty) > 0 || len(l.flushers) > 0:
		return 0
	case l.next == never:
		return -1
	}
	return int(min(max(l.next-l.now, l.looked+tick-l.now, 1), 60_000))
}

func (l *Loop) event(ev *unix.EpollEvent) {
	if ev.Pad == 0 {
		if int(ev.Fd) == l.wake {
			l.runTasks()
		} else if ev.Fd == watched {
			l.call(l.watcher)
		} else if ln := l.listeners[ev.Fd]; ln != nil {
			defer l.rescue()
			l.accept(ln)
		}
		return
	}
	c := l.conns[ev.Fd]
	if c == nil || c.serial != uint32(ev.Pad) {
		return // closed by an earlier event
	}
	defer c.Rescue()
	if ev.Events&unix.EPOLLPRI != 0 {
		c.flags |= urgent
	}
	if ev.Events&unix.EPOLLOUT != 0 && c.flags&(blocked|connecting) != 0 {
		c.writable(ev.Events&unix.EPOLLERR != 0)
	}
	if ev.Events&(unix.EPOLLIN|unix.EPOLLRDHUP|unix.EPOLLHUP|unix.EPOLLERR) != 0 && c.flags&closed == 0 {
		c.flags |= readable
		if ev.Events&(unix.EPOLLRDHUP|unix.EPOLLHUP|unix.EPOLLERR) != 0 {
			c.flags |= ending
		}
		if ev.Events&unix.EPOLLERR != 0 && c.flags&ended != 0 {
			c.lose(unix.ECONNRESET) // reading would no longer report the error
			return
		}
		l.gather(c)
	}
}

func (l *Loop) runTasks() {
	var b [8]byte
	unix.Read(l.wake, b[:])
	l.mu.Lock()
	tasks := l.tasks
	l.tasks = nil
	l.mu.Unlock()
	for _, f := range tasks {
		l.call(f)
	}
}

// flush sends all pending data, and performs the requested closes.
func (l *Loop) flush() {
	for from := 0; ; { // handlers may write more data
		l.runFlushers()
		if from == len(l.dirty) {
			break
		}
		now := l.dirty[from:]
		if len(now) > 1 && l.ring != nil {
			l.sendAll(now)
		}
		for _, c := range now {
			c.flushDirty()
		}
		from += len(now)
	}
	clear(l.dirty)
	l.dirty = l.dirty[:0]
}

func (c *Conn) flushDirty() {
	defer c.Rescue()
	c.seal()
	c.flags &^= dirty
	c.flush()
	c.shrink()
}

// Flusher has collected data to write: see [Loop.FlushLater].
type Flusher interface{ Flush() }

// FlushLater calls f.Flush once, before the loop sends the pending data of this iteration.
func (l *Loop) FlushLater(f Flusher) { l.flushers = append(l.flushers, f) }

func (l *Loop) runFlushers() {
	for i := 0; i < len(l.flushers); i++ {
		l.call(l.flushers[i].Flush)
	}
	clear(l.flushers)
	l.flushers = l.flushers[:0]
}

const never = 1<<63 - 1

func (l *Loop) expireAll() {
	l.looked, l.next = l.now, never
	l.expireConns()
	l.expireTimers()
}

// expireConns handles the expired timeouts of connections. Handlers may add connections, which replaces the lists.
func (l *Loop) expireConns() {
	for i := 0; i < len(l.expire); i++ {
		switch at := l.expire[i]; {
		case at == 0:
		case at > l.now:
			l.next = min(l.next, at)
		default:
			l.expire[i] = 0
			l.conns[i].expired()
			if at := l.expire[i]; at != 0 {
				l.next = min(l.next, at)
			}
		}
	}
}

func (c *Conn) expired() {
	defer c.Rescue()
	c.handler.Expired()
}

// Connections returns the number of open connections that peers have initiated, and of those that this side has initiated.
func (l *Loop) Connections() (accepted, dialed int) { return l.open - l.dialed, l.dialed }
