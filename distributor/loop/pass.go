package loop

import (
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// passage forwards data from one connection to another without calling the handler. The data is copied through the buffer of the loop, or
// spliced within the kernel if there is much of it: splice(2) needs more system calls, and a pipe.
type passage struct {
	from, to *Conn
	left     int64
	pipe     *pipe // while there is data to forward
	held     int   // bytes in the pipe
	full     uint8 // consecutive reads that filled the buffer
	splices  bool
	counter  *int64 // counts the received bytes; may be nil
	waited   *bool  // is set when the receiver is blocked; may be nil
}

const (
	// Endless makes Pass forward all data until the end.
	Endless = 1 << 62

	spliceFrom   = 128 << 10 // minimum size of an announced transfer that is spliced
	fullReads    = 2         // number of full reads after which the rest is spliced
	pipeSize     = 1 << 20
	keepPipes    = 32
	spliceSaving = 4 // a spliced byte costs about this many times less CPU time than a copied one
)

type pipe struct{ read, write int }

// Pass forwards the next n bytes from c to another connection of the loop, after all data that was written to it before. [Handler.Passed]
// is called when they have been forwarded; until then, the loop calls neither Data of c nor Drained of the other connection. All other
// events are reported as usual. Pass ends if either connection is closed.
func (c *Conn) Pass(to *Conn, n int64) {
	p := &passage{from: c, to: to, left: n, splices: n >= spliceFrom && n != Endless && c.secure == nil && to.secure == nil}
	c.passes, to.passed = p, p
	c.flags &^= paused
	if c.flags&readable != 0 {
		c.later()
	}
}

// CountPassed adds the number of bytes that the current Pass forwards to n.
func (c *Conn) CountPassed(n *int64) {
	if c.passes != nil {
		c.passes.counter = n
	}
}

// ReportThrottling sets *waited if the current Pass must wait for its receiver.
func (c *Conn) ReportThrottling(waited *bool) {
	if c.passes != nil {
		c.passes.waited = waited
	}
}

// received counts n received bytes.
func (p *passage) received(n int64) {
	p.left -= n
	if p.counter != nil {
		*p.counter += n
	}
}

// Passing reports whether Pass is in progress.
func (c *Conn) Passing() bool { return c.passes != nil }

// end removes p from its connections, unless they already have another passage.
func (p *passage) end() {
	if p.from.passes == p {
		p.from.passes = nil
	}
	if p.to.passed == p {
		p.to.passed = nil
	}
	if p.pipe != nil {
		p.from.loop.putPipe(p.pipe, p.held > 0)
		p.pipe = nil
	}
}

// move forwards the available data.
func (p *passage) move() {
	from, to := p.from, p.to
	for moved := 0; from.passes == p; {
		if p.splices && to.sent < len(to.out) && to.flags&(blocked|connecting) == 0 {
			to.flush() // data that was written before must be sent first
		}
		if from.passes != p {
			return
		}
		if to.flags&(blocked|connecting) != 0 {
			if p.waited != nil {
				*p.waited = true
			}
			return // continues when the other connection is writable
		}
		to.Release() // the following data is not retained
		switch {
		case p.held > 0:
			moved += p.toPeer()
		case p.left == 0:
			p.finish()
			return
		case from.flags&(readable|paused|closed|ended|queued) != readable:
			p.rest()
			return
		case moved >= pipeSize || from.loop.overBudget(from) && (moved > 0 || p.splices):
			from.later()
			return
		case p.splices:
			p.fromPeer()
			from.loop.spent += p.held / spliceSaving
		default:
			moved += p.copy()
		}
	}
}

// finish ends a passage that has forwarded all of its bytes.
func (p *passage) finish() {
	p.to.Release()
	p.end()
	if p.from.flags&readable != 0 {
		p.from.later()
	}
	p.from.handler.Passed()
}

// rest returns the pipe to the loop while no data arrives.
func (p *passage) rest() {
	if p.pipe != nil && p.held == 0 {
		p.from.loop.putPipe(p.pipe, false)
		p.pipe = nil
	}
}

// copy reads and writes once.
func (p *passage) copy() int {
	l := p.from.loop
	size := l.readSize()
	if size == usualRead && p.to.secure != nil {
		size = bufferSize // TLS data cannot be spliced
	}
	if l.overBudget(p.from) {
		size = min(size, slot)
	}
	if p.from.secure == nil {
		size = int(min(int64(size), p.left))
	}
	n := p.from.receive(size)
	if n <= 0 {
		return 0
	}
	if p.from.secure != nil {
		p.from.secure.feed(l.buf[:n])
		return n
	}
	p.received(int64(n))
	if n == usualRead {
		p.full++
	} else {
		p.full = 0
	}
	p.splices = p.full >= fullReads && p.to.secure == nil
	p.to.Write(l.buf[:n])
	return n
}

func splice(from, to, n int) (int, unix.Errno) {
	for {
		r, _, errno := unix.RawSyscall6(unix.SYS_SPLICE, uintptr(from), 0, uintptr(to), 0, uintptr(n), unix.SPLICE_F_NONBLOCK|unix.SPLICE_F_MOVE)
		if errno != unix.EINTR {
			return int(r), errno
		}
	}
}

// fromPeer splices from the socket into the pipe.
func (p *passage) fromPeer() {
	from := p.from
	if p.pipe == nil {
		if p.pipe = from.loop.getPipe(); p.pipe == nil {
			p.splices, p.full = false, 0
			return
		}
	}
	n, errno := splice(int(from.fd), p.pipe.write, int(min(p.left, pipeSize)))
	switch {
	case errno == unix.EAGAIN:
		from.flags &^= readable
	case errno == unix.EINVAL: // not supported by this kind of socket
		p.splices, p.full = false, 0
	case errno != 0:
		from.lose(errno)
	case n == 0:
		p.rest()
		from.over()
	default:
		p.held = n
		p.received(int64(n))
	}
}

// toPeer splices from the pipe into the socket.
func (p *passage) toPeer() int {
	to := p.to
	n, errno := splice(p.pipe.read, int(to.fd), p.held)
	switch {
	case errno == unix.EAGAIN:
		to.flags |= blocked
	case errno != 0:
		to.fails(errno)
		to.mark()
		p.end()
	default:
		p.held -= n
		to.taken += uint32(n)
		to.lastSent = to.loop.now
		to.loop.Spliced(n)
	}
	return n
}

func (l *Loop) getPipe() *pipe {
	if n := len(l.pipes); n > 0 {
		p := l.pipes[n-1]
		l.pipes = l.pipes[:n-1]
		return p
	}
	var fds [2]int
	if err := unix.Pipe2(fds[:], unix.O_NONBLOCK|unix.O_CLOEXEC); err != nil {
		return nil
	}
	// With the default size, more system calls are needed. If it fails, the user has reached the limit for the memory of all pipes.
	unix.FcntlInt(uintptr(fds[1]), unix.F_SETPIPE_SZ, pipeSize)
	return &pipe{fds[0], fds[1]}
}

func (l *Loop) putPipe(p *pipe, used bool) {
	if used || len(l.pipes) >= keepPipes {
		unix.Close(p.read)
		unix.Close(p.write)
		return
	}
	l.pipes = append(l.pipes, p)
}

// receive reads once into the buffer of the loop. It returns 0 if there was no data, or after reporting the end of the stream to the
// handler.
func (c *Conn) receive(size int) int {
	// Package unix would add two calls through assembly to each read.
	n, _, errno := syscall.RawSyscall6(unix.SYS_RECVFROM, uintptr(c.fd), uintptr(unsafe.Pointer(unsafe.SliceData(c.loop.buf))),
		uintptr(size), 0, 0, 0)
	return c.received(int(n), errno, size)
}

// received processes the result of reading up to size bytes, and returns the number of bytes.
func (c *Conn) received(n int, errno unix.Errno, size int) int {
	switch {
	case errno == unix.EAGAIN && c.flags&broken != 0:
		c.lose(c.cause)
	case errno == unix.EAGAIN:
		c.flags &^= readable
	case errno == unix.EINTR:
	case errno != 0:
		c.lose(errno)
	case n == 0:
		c.over()
	default:
		c.loop.spent += n
		if n < size && c.flags&ending == 0 {
			c.flags &^= readable // further data causes another event
		}
		return n
	}
	return 0
}

// over processes the end of the peer's stream.
func (c *Conn) over() {
	if c.flags&broken != 0 {
		c.lose(c.cause)
		return
	}
	if s := c.secure; s != nil && s.client && !s.notified {
		c.lose(ErrTruncated)
		return
	}
	c.flags |= ended
	c.handler.End()
}
