package loop

import (
	"cmp"
	"fmt"

	"golang.org/x/sys/unix"
)

// This file reads from and writes to all ready connections with one system call each. Their peers are woken after all operations have
// completed, instead of interrupting this thread after each one.

// slot is the maximum number of bytes that are read from one connection this way. Connections with more data are then read individually.
const slot = 16 << 10

// Probe returns nil if io_uring is available, and otherwise the reason.
func Probe() error {
	r, err := newRing()
	if err != nil {
		return err
	}
	defer r.close()
	return r.try(opSend, opRecv)
}

// try sends and receives a byte with these operations. Linux 5.4 has io_uring without them, and administrators can restrict individual
// operations.
func (r *ring) try(send, receive uint8) error {
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return fmt.Errorf("failed to create a pair of sockets: %w", err)
	}
	defer unix.Close(pair[0])
	defer unix.Close(pair[1])
	b := []byte{1}
	for i, op := range []uint8{send, receive} {
		r.add(op, int32(pair[i]), b, i)
		var failed error
		err := r.run(func(_ int, res int32) {
			if n, errno := result(res); errno != 0 {
				failed = fmt.Errorf("io_uring operation %d: %w", op, errno)
			} else if n != len(b) {
				failed = fmt.Errorf("io_uring operation %d: got %d bytes of %d", op, n, len(b))
			}
		})
		if err := cmp.Or(err, failed); err != nil {
			return err
		}
	}
	return nil
}

// useRing creates the ring. If it fails, the loop works without io_uring.
func (l *Loop) useRing() {
	r, err := newRing()
	if err != nil { // unexpected, because Probe has succeeded
		l.log.Warn("continuing without io_uring", "error", err)
		return
	}
	// Allocate the buffers outside of the heap, whose size determines how often garbage is collected.
	if l.slots, err = unix.Mmap(-1, 0, ringSize*slot, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANONYMOUS); err != nil {
		r.close()
		l.log.Warn("continuing without io_uring", "error", err)
		return
	}
	l.ring = r
	l.memory = make([]*Conn, 0, maxEvents)
	l.ready = l.memory
	l.gotOne, l.putOne = l.got, l.put
}

// gather schedules a connection to be read together with others. A bulk transfer is read at once: it would need a second read, and its
// [Throttle] could not account for the other reads of the batch.
func (l *Loop) gather(c *Conn) {
	if l.ring == nil || c.passes != nil || c.flags&(readable|paused|ended|queued|bulk) != readable {
		c.read()
		return
	}
	l.ready = append(l.ready, c)
}

// receiveAll reads from all gathered connections.
func (l *Loop) receiveAll() {
	for len(l.ready) > 1 && l.ring != nil {
		now := l.ready[:min(len(l.ready), ringSize)]
		l.ready = l.ready[len(now):]
		l.turn = now[:0]
		for _, c := range now {
			// The handler of another connection may have closed this one. Its file descriptor may already belong to another connection,
			// even of another loop.
			switch {
			case c.flags&(readable|paused|ended|closed) != readable:
			case c.passes != nil:
				c.later()
			default:
				if i, size := len(l.turn), c.allowance(min(slot, l.readSize())); size > 0 {
					l.ring.add(opRecv, c.fd, l.slots[i*slot:][:size], i)
					l.turn, l.requested[i] = append(l.turn, c), size
				}
			}
		}
		l.run(l.gotOne)
	}
	for _, c := range l.ready {
		c.readGuarded()
	}
	l.ready, l.turn = l.memory[:0], nil
}

func (l *Loop) run(done func(int, int32)) {
	if err := l.ring.run(done); err != nil {
		l.log.Error("continuing without io_uring", "error", err)
		l.ring.close()
		l.ring = nil
	}
}

func (l *Loop) got(i int, res int32) {
	c := l.turn[i]
	if c.flags&closed != 0 { // closed by the handler of another connection
		return
	}
	defer c.Rescue()
	n, errno := result(res)
	if n = c.received(n, errno, l.requested[i]); n > 0 {
		c.Feed(l.slots[i*slot:][:n])
	}
	if c.flags&readable != 0 && l.spent >= turnBytes {
		c.later()
	}
	c.read() // there may be more data
}

func result(res int32) (int, unix.Errno) {
	if res < 0 {
		return 0, unix.Errno(-res)
	}
	return int(res), 0
}

// deliver passes received data to the handler, or to the connection to which Pass forwards it.
func (c *Conn) deliver(b []byte) {
	if p := c.passes; p != nil {
		n := int(min(p.left, int64(len(b))))
		p.to.Write(b[:n])
		p.received(int64(n))
		// Even if the receiver is blocked: the handler must learn of the end before it gets the bytes that follow.
		if b = b[n:]; p.left == 0 && c.passes == p {
			p.finish()
		}
	}
	if len(b) > 0 && c.flags&closed == 0 {
		c.handler.Data(b)
	}
}

// sendAll sends the pending data of several connections.
func (l *Loop) sendAll(dirty []*Conn) {
	l.turn = dirty
	for i, c := range dirty {
		c.seal()
		if !c.sendable() || c.shrunk > 1 { // see sendFlags
			continue
		}
		if l.ring.full() {
			if l.run(l.putOne); l.ring == nil {
				return
			}
		}
		l.ring.add(opSend, c.fd, c.out[c.sent:], i)
	}
	l.run(l.putOne)
	l.turn = nil
}

func (l *Loop) put(i int, res int32) {
	n, errno := result(res)
	l.turn[i].took(n, errno, 0)
}
