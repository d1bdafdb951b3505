package loop

import "golang.org/x/sys/unix"

// smallSocketBuffer is the size of each buffer of a socket while memory is short. The kernel otherwise grows them to several MiB.
const smallSocketBuffer = 128 << 10

const (
	grownSocketBuffer = 4 << 20
	maxSocketShortage = 5
	// maxRegrown is the number of sockets whose buffers one search enlarges. All at once would cause the next shortage.
	maxRegrown = 8
)

// ShortOfSockets sets the buffers of new and full sockets: 128 KiB at level 1, and half as much at each further one, down to 8 KiB. Below
// level 1, the kernel sizes them.
func (m *Memory) ShortOfSockets(level int) {
	m.socketShortage.Store(uint32(min(max(level, 0), maxSocketShortage)))
}

func (l *Loop) socketShortage() uint8 {
	if l.pool.shared == nil {
		return 0
	}
	return uint8(l.pool.shared.socketShortage.Load())
}

// ShrinkSockets gives the buffers of the current level to the sockets that hold more than those would, and to a few that have smaller
// ones. During a shortage, it needs a system call for each socket.
func (l *Loop) ShrinkSockets() {
	level, regrown := l.socketShortage(), 0
	if level == 0 && !l.cramped {
		return
	}
	l.cramped = false
	for _, c := range l.conns {
		switch {
		case c == nil:
			continue
		case (c.shrunk < level || c.flags&oversized != 0 && level > 0) && c.SocketBytes() > smallSocketBuffer>>(level-1):
			c.limitBuffers(level)
		case c.shrunk > max(level, 1) && regrown < maxRegrown:
			c.limitBuffers(max(level, 1))
			regrown++
		}
		l.cramped = l.cramped || c.shrunk > 1
	}
}

// BudgetSockets sets how many bytes of socket buffers each loop may use. Call it before the loops run.
func (m *Memory) BudgetSockets(bytes int) { m.maxGrowing = max(bytes/grownSocketBuffer, 1) }

// limitNearby keeps the receive buffer for a nearby server small, if the budget has no room for another grown one. A single read can
// make the kernel announce a window of megabytes, which cannot be taken back. Only a distant server needs that.
func (c *Conn) limitNearby() {
	const nearby = 1000 // round-trip time in µs
	if m := c.loop.pool.shared; m == nil || m.maxGrowing == 0 || c.loop.dialed <= m.maxGrowing || c.shrunk > 0 {
		return
	}
	if info, err := unix.GetsockoptTCPInfo(int(c.fd), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil && info.Min_rtt < nearby {
		setBuffer(int(c.fd), unix.SO_RCVBUF, smallSocketBuffer)
	}
}

// limitBeforeBulk limits a socket that was idle when a shortage began. Many of them can fill up before the next [Loop.ShrinkSockets].
func (c *Conn) limitBeforeBulk() {
	if level := c.loop.socketShortage(); level > 1 && c.shrunk < level {
		c.limitBuffers(level)
	}
}

// limitBuffers ends the kernel's sizing for the life of the socket. No data is discarded.
func (c *Conn) limitBuffers(level uint8) {
	c.shrunk, c.loop.cramped = level, true
	size := smallSocketBuffer >> (level - 1)
	setBuffer(int(c.fd), unix.SO_SNDBUF, size)
	// A sender stalls if its segments do not fit, and those on the loopback interface have up to 64 KiB.
	info, err := unix.GetsockoptTCPInfo(int(c.fd), unix.IPPROTO_TCP, unix.TCP_INFO)
	if err != nil || c.flags&dialed == 0 {
		size = smallSocketBuffer
	} else {
		size = max(size, min(4*int(info.Rcv_mss), smallSocketBuffer))
	}
	// The kernel would drop what the announced window still admits, and the sender would back off for up to two minutes. Linux before
	// 6.2 does not report that window, so a pause must show that it is closed.
	const pause = 20 // ms
	c.flags &^= oversized
	if err == nil && info.Bytes_received > 0 && size < int(c.socketMemory()[unix.SK_MEMINFO_RCVBUF]) &&
		(info.Rcv_wnd > 0 || info.Last_data_recv < pause) {
		c.flags |= oversized
		return
	}
	setBuffer(int(c.fd), unix.SO_RCVBUF, size)
}

func setBuffer(fd, option, size int) {
	_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, option, size/2) // the kernel doubles it
}

// sendFlags returns the flags for send(2). Without MSG_EOR, the kernel fills its last packet to 64 KiB, whatever the size of the buffer.
func (c *Conn) sendFlags() uintptr {
	if c.shrunk > 1 {
		return unix.MSG_NOSIGNAL | unix.MSG_EOR
	}
	return unix.MSG_NOSIGNAL
}

// SocketBytes returns the memory that the kernel uses for the buffers of the socket. It needs a system call.
func (c *Conn) SocketBytes() int {
	if c.flags&closed != 0 {
		return 0
	}
	m := c.socketMemory()
	return int(m[unix.SK_MEMINFO_RMEM_ALLOC]) + int(m[unix.SK_MEMINFO_WMEM_QUEUED])
}
