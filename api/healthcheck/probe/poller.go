package probe

import (
	"context"
	"net/netip"
	"os"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/api/healthcheck"
)

// Poller implements [healthcheck.Poller] with epoll, for HTTP checks and for TCP checks without steps. It only decides on ordinary
// outcomes, and leaves all others to the code of its [Prober], so that both have the same results.
type Poller struct {
	prober *Prober
	fd     int      // of the epoll instance
	file   *os.File // the same, for which the runtime waits
	raw    syscall.RawConn
	woken  atomic.Bool

	running map[int32]*attempt // by serial number: a forked child keeps a closed socket in the epoll instance until it executes its program
	serial  int32
	ended   []*healthcheck.Polled // since the last Wait
	handed  []*healthcheck.Polled // by the last Wait
	polled  time.Time             // when the events were last read

	sources map[netip.Addr]netip.Addr // of the last connection to each real server with NAT, which saves a system call

	events   [64]unix.EpollEvent
	ready    int                // number of events
	readable func(uintptr) bool // calls readEvents; created once
	http     httpBuffers
}

var _ healthcheck.Poller = (*Poller)(nil)

// NewPoller returns a Poller with the same results as p.
func NewPoller(p *Prober) (*Poller, error) {
	fd, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return nil, os.NewSyscallError("epoll_create1", err)
	}
	_ = unix.SetNonblock(fd, true) // if it fails, so does SetReadDeadline
	l := &Poller{prober: p, fd: fd, file: os.NewFile(uintptr(fd), "epoll"), running: make(map[int32]*attempt)}
	l.sources = make(map[netip.Addr]netip.Addr)
	l.readable = func(uintptr) bool { return l.readEvents() }
	if err = l.file.SetReadDeadline(time.Time{}); err == nil {
		l.raw, err = l.file.SyscallConn()
	}
	if err != nil {
		_ = l.file.Close()
		return nil, err
	}
	return l, nil
}

// Wake implements [healthcheck.Poller].
func (l *Poller) Wake() {
	if !l.woken.Swap(true) {
		_ = l.file.SetReadDeadline(time.Unix(1, 0)) // fails only after Close
	}
}

// Close implements [healthcheck.Poller].
func (l *Poller) Close() {
	for _, a := range l.running {
		l.release(a)
	}
	_ = l.file.Close()
}

// Wait implements [healthcheck.Poller].
func (l *Poller) Wait(until time.Time) []*healthcheck.Polled {
	for {
		l.step(until)
		if woken := l.woken.Swap(false); woken || len(l.ended) > 0 || !time.Now().Before(until) {
			l.ended, l.handed = l.handed[:0], l.ended
			return l.handed
		}
	}
}

// step waits for events until the next deadline, and processes both.
func (l *Poller) step(until time.Time) {
	first := until
	for _, a := range l.running {
		if a.Deadline.Before(first) {
			first = a.Deadline
		}
	}
	now := time.Now()
	absent := now.Sub(l.polled)
	if len(l.running) == 0 || !l.readEvents() {
		if absent = 0; len(l.ended) == 0 && now.Before(first) {
			l.sleep(first)
			now = time.Now()
		}
	}
	if !now.Before(first) && l.ready == 0 && len(l.running) > 0 {
		l.readEvents() // a reply that arrived while this process was not scheduled is not late
	}
	l.polled = now
	complete := l.dispatch(absent)
	if !complete || now.Before(first) {
		return
	}
	for _, a := range l.running {
		if !now.Before(a.Deadline) {
			l.finish(a, healthcheck.AsConfigured, context.DeadlineExceeded)
		}
	}
}

// sleep waits for events until a time, or until Wake is called.
func (l *Poller) sleep(until time.Time) {
	_ = l.file.SetReadDeadline(until)
	if !l.woken.Load() { // checked last: the new deadline may have replaced the one that Wake has set
		_ = l.raw.Read(l.readable) // the only error is the deadline
	}
}

// readEvents reads events without waiting, and reports whether there are any.
func (l *Poller) readEvents() bool {
	n, _, _ := unix.RawSyscall6(unix.SYS_EPOLL_PWAIT, uintptr(l.fd), uintptr(unsafe.Pointer(&l.events)), uintptr(len(l.events)), 0, 0, 0)
	l.ready = max(int(n), 0)
	return l.ready > 0
}

// dispatch processes the events that were read, and reports whether these were all. They may have been waiting for the time absent.
func (l *Poller) dispatch(absent time.Duration) (complete bool) {
	events := l.events[:l.ready]
	l.ready = 0
	for _, e := range events {
		switch a := l.running[e.Fd]; {
		case a == nil:
		case a.connected:
			l.receive(a, e.Events)
		default:
			l.established(a, e.Events, absent)
		}
	}
	return len(events) < len(l.events)
}

// watch adds the socket of an attempt to the epoll instance.
func (l *Poller) watch(a *attempt) unix.Errno {
	l.serial++
	a.serial = l.serial
	e := unix.EpollEvent{Events: unix.EPOLLIN | unix.EPOLLOUT | unix.EPOLLRDHUP | unix.EPOLLET, Fd: a.serial}
	_, _, errno := unix.RawSyscall6(unix.SYS_EPOLL_CTL, uintptr(l.fd), unix.EPOLL_CTL_ADD, uintptr(a.socket),
		uintptr(unsafe.Pointer(&e)), 0, 0)
	if errno == 0 {
		l.running[a.serial] = a
	}
	return errno
}
