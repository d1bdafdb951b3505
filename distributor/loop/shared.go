package loop

import (
	"net/netip"
	"unsafe"

	"golang.org/x/sys/unix"
)

// This file is for connections whose sockets are passed to another process.

// DialLike is [Loop.Dial] for a connection whose segments could be sent to the peer of model: it asks for the same maximum segment size.
// Its packets have the TTL ttl. [Handler.Drained] is called when it is established.
func (l *Loop) DialLike(c, model *Conn, to netip.AddrPort, ttl int, h Handler) error {
	const hasTimestamps, timestampsSize = 1, 12 // TCPI_OPT_TIMESTAMPS; RFC 7323, appendix A
	info, err := unix.GetsockoptTCPInfo(int(model.fd), unix.IPPROTO_TCP, unix.TCP_INFO)
	if err != nil {
		return err
	}
	mss := int(info.Snd_mss)
	if info.Options&hasTimestamps != 0 {
		mss += timestampsSize
	}
	err = l.dial(c, to, h, func(fd int) {
		// The other process checks the result. The kernel rejects an MSS below 88 or above 32767.
		_ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_MAXSEG, mss)
		_ = setTTL(fd, to.Addr(), ttl)
	})
	if err == nil {
		c.flags |= blocked
	}
	return err
}

func setTTL(fd int, peer netip.Addr, ttl int) error {
	if peer.Unmap().Is4() {
		return unix.SetsockoptInt(fd, unix.IPPROTO_IP, unix.IP_TTL, ttl)
	}
	return unix.SetsockoptInt(fd, unix.IPPROTO_IPV6, unix.IPV6_UNICAST_HOPS, ttl)
}

// SetTTL sets the TTL or hop limit of the packets to a peer.
func (c *Conn) SetTTL(peer netip.Addr, ttl int) error { return setTTL(int(c.fd), peer, ttl) }

// ResetOnClose makes the socket send a reset when the last process closes it, even by being killed.
func (c *Conn) ResetOnClose() {
	_ = unix.SetsockoptLinger(int(c.fd), unix.SOL_SOCKET, unix.SO_LINGER, &unix.Linger{Onoff: 1}) // fails only for a closed socket
}

// Export returns the file descriptor for another process. The connection still ends when c is closed.
func (c *Conn) Export() int {
	c.flags |= exported
	return int(c.fd)
}

// Abandon closes c, but leaves the connection to the process that has its socket.
func (c *Conn) Abandon() {
	if c.sendable() {
		c.send(nil)
	}
	c.flags &^= exported
	c.close()
}

// endExported does what closing the last file descriptor of the socket would do.
func (c *Conn) endExported() {
	linger, err := unix.GetsockoptLinger(int(c.fd), unix.SOL_SOCKET, unix.SO_LINGER)
	if err == nil && linger.Onoff == 0 {
		_ = unix.Shutdown(int(c.fd), unix.SHUT_RDWR) // fails if the connection has already ended
		return
	}
	unspecified := unix.RawSockaddr{Family: unix.AF_UNSPEC}
	_, _, _ = unix.RawSyscall(unix.SYS_CONNECT, uintptr(c.fd), uintptr(unsafe.Pointer(&unspecified)), unsafe.Sizeof(unspecified))
}

// watched replaces the file descriptor in the events of [Loop.Watch], whose number may have been reused when they are handled.
const watched = -1

// Watch calls ready in each turn in which the socket to the other process is readable, until any goroutine closes it. A loop watches one
// socket at a time. ready must not block, and may be called when nothing is waiting.
func (l *Loop) Watch(fd int, ready func()) error {
	l.watcher = ready
	return unix.EpollCtl(l.epfd, unix.EPOLL_CTL_ADD, fd, &unix.EpollEvent{Events: unix.EPOLLIN, Fd: watched})
}
