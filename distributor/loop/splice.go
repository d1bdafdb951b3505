package loop

import (
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	pipeSize = 1 << 20
	// pipeRetry is the pause in ms after the kernel has refused a pipe of that size.
	pipeRetry = 1000
	// minRoom is spliced even if the receiver seems full: only a failed write makes the kernel report new space and enlarge the buffer.
	minRoom = 32 << 10
	// A fast transfer of known length wakes the loop once per batch. It waits for one for batchWait, rounded up to the next tick.
	batch, batchWait = 256 << 10, 10 * time.Millisecond
	spliceSaving     = 4 // a spliced byte costs about this many times less CPU time than a copied one
)

// pipe carries the spliced data of all passages of a loop. It is empty outside of [passage.splice], so slow receivers occupy none: the
// kernel grants an unprivileged user only 64 pipes of pipeSize (fs.pipe-user-pages-soft).
type pipe struct {
	read, write int
	open        bool
	retryAt     int64 // as Loop.now
}

// prepare opens the pipe if necessary, and reports whether it can be used. Copying is faster than splicing through a small pipe.
func (p *pipe) prepare(now int64) bool {
	if p.open || now < p.retryAt {
		return p.open
	}
	var fds [2]int
	err := unix.Pipe2(fds[:], unix.O_NONBLOCK|unix.O_CLOEXEC)
	if err == nil {
		*p = pipe{read: fds[0], write: fds[1], open: true}
		_, err = unix.FcntlInt(uintptr(p.write), unix.F_SETPIPE_SZ, pipeSize)
	}
	if err != nil {
		p.close()
		p.retryAt = now + pipeRetry
	}
	return p.open
}

func (p *pipe) close() {
	if p.open {
		_, _ = unix.Close(p.read), unix.Close(p.write)
		p.open = false
	}
}

func splice(from, to, n int) (int, unix.Errno) {
	for {
		r, _, errno := unix.RawSyscall6(unix.SYS_SPLICE, uintptr(from), 0, uintptr(to), 0, uintptr(n), unix.SPLICE_F_NONBLOCK|unix.SPLICE_F_MOVE)
		if errno != unix.EINTR {
			return int(r), errno
		}
	}
}

// splice moves about as much as the receiver takes through the pipe, and returns the number of bytes.
func (p *passage) splice() int {
	from, l := p.from, p.from.loop
	p.to.limitBeforeBulk()
	if from.flags&urgent != 0 || p.to.shrunk > 1 || !l.pipe.prepare(l.now) {
		p.setSplices(false)
		return 0
	}
	room := min(minRoom, l.readSize())
	if !l.Crowded() { // the estimate can be too high, and the excess then needs a buffer
		room = max(room, p.to.sendRoom())
	}
	size := int(min(p.left, pipeSize, int64(room)))
	n, errno := splice(int(from.fd), l.pipe.write, size)
	switch {
	case errno == unix.EAGAIN:
		from.flags &^= readable
	case errno == unix.EINVAL: // not supported by this kind of socket
		p.setSplices(false)
	case errno != 0:
		from.lose(errno)
	case n == 0: // only a read distinguishes the end of the stream from an urgent byte that has just arrived
		p.setSplices(false)
	default:
		p.received(int64(n))
		l.spent += n / spliceSaving
		p.adapt(n, size)
		p.emptyPipe(n)
		return n
	}
	return 0
}

// adapt decides how to continue after n of size bytes were spliced.
func (p *passage) adapt(n, size int) {
	if p.extendStreak(n < smallRead) >= smallReads {
		p.setSplices(false)
		return
	}
	p.from.loop.StopTimer(&p.timer)
	// Without a length, the next bytes may be the last for a long time. A batch enlarges the sender's socket buffer, which would be wasted
	// on a slow receiver.
	expectsBatch := batch <= p.left && p.left < Endless/2 && !p.slow
	p.setBatches(expectsBatch && (p.batches || n >= largeRead && size >= batch))
	if p.batches && n < min(size, batch) && p.from.flags&ending == 0 {
		p.from.flags &^= readable // the socket is empty; if not, the timer continues
	}
}

// emptyPipe passes the n bytes in the pipe to the receiver's socket, and what that does not take to its buffer.
func (p *passage) emptyPipe(n int) {
	to, l := p.to, p.to.loop
	for n > 0 {
		sent, errno := splice(l.pipe.read, int(to.fd), n)
		if errno == unix.EAGAIN {
			to.flags |= blocked
			errno = to.bufferFrom(l.pipe.read, n)
			if errno == 0 {
				return
			}
		}
		if errno != 0 {
			l.pipe.close() // no other connection must get the rest
			to.fails(errno)
			to.mark()
			p.end()
			return
		}
		n -= sent
		to.taken += uint32(sent)
		to.lastSent = l.now
		l.Spliced(sent)
	}
}

// bufferFrom appends exactly n bytes from a pipe to out.
func (c *Conn) bufferFrom(pipe, n int) unix.Errno {
	c.reserve(n)
	if got, _ := unix.Read(pipe, c.out[len(c.out):][:n]); got != n {
		return unix.EIO
	}
	c.out = c.out[:len(c.out)+n]
	return 0
}

// sendRoom returns about how many bytes the socket takes now, or 0 if that is unknown.
func (c *Conn) sendRoom() int {
	m := c.socketMemory()
	return int(m[unix.SK_MEMINFO_SNDBUF]) - int(max(m[unix.SK_MEMINFO_WMEM_QUEUED], m[unix.SK_MEMINFO_WMEM_ALLOC])) // TCP, Unix socket
}

// socketMemory returns SO_MEMINFO, or zeros.
func (c *Conn) socketMemory() (m [unix.SK_MEMINFO_VARS]uint32) {
	size := uint32(unsafe.Sizeof(m))
	_, _, _ = unix.RawSyscall6(unix.SYS_GETSOCKOPT, uintptr(c.fd), unix.SOL_SOCKET, unix.SO_MEMINFO, uintptr(unsafe.Pointer(&m)),
		uintptr(unsafe.Pointer(&size)), 0)
	return m
}

// setBatches sets whether the sender only becomes readable with a whole batch.
func (p *passage) setBatches(on bool) {
	if p.batches == on {
		return
	}
	p.batches = on
	least := batch
	if !on {
		least = 1
		p.from.loop.StopTimer(&p.timer)
		p.from.flags |= readable // less than a batch may have arrived without an event
	}
	_ = unix.SetsockoptInt(int(p.from.fd), unix.SOL_SOCKET, unix.SO_RCVLOWAT, least) // only fails for an invalid socket
}

// awaitBatch limits the wait for a sender that has no data.
func (p *passage) awaitBatch() {
	if p.batches && p.from.flags&readable == 0 {
		p.from.loop.StartTimer(&p.timer, batchWait, p)
	}
}

// Expired implements [Expirer]. The rest of the transfer has no batches, or each burst of a throttled sender would wait for a tick.
func (p *passage) Expired() {
	p.slow = true
	p.setBatches(false)
	p.from.later()
}
