package loop

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Listener is a listening socket of one loop. The kernel distributes connections over the loops (SO_REUSEPORT).
type Listener struct {
	Address netip.AddrPort
	fd      int
	accept  Accept
	early   bool // no interface had the address yet
	// extra are further inherited sockets for the address, from a process with more loops. Closing them would reset waiting clients.
	extra []*Listener
}

const (
	backlog   = 4096
	perAccept = 64 // connections accepted per event
)

// Listen opens a listening socket, which [Loop.Serve] adds to a loop. Any goroutine may call it. The address may be assigned to the host
// later: during the boot, or when the real-server agent binds a VIP.
func Listen(at netip.AddrPort) (*Listener, error) {
	ln, err := bind(at, true)
	if err != nil {
		return nil, err
	}
	keepAlive(ln.fd)
	if err := unix.Listen(ln.fd, backlog); err != nil {
		ln.Close()
		return nil, fmt.Errorf("failed to listen on %s: %w", at, err)
	}
	if at.Port() == 0 {
		ln.Address = netip.AddrPortFrom(at.Addr(), boundAddress(ln.fd).Port())
	}
	return ln, nil
}

// boundAddress returns the address of a socket; invalid if it has no IP address.
func boundAddress(fd int) netip.AddrPort {
	switch sa, _ := unix.Getsockname(fd); b := sa.(type) {
	case *unix.SockaddrInet4:
		return netip.AddrPortFrom(netip.AddrFrom4(b.Addr), uint16(b.Port))
	case *unix.SockaddrInet6:
		return netip.AddrPortFrom(netip.AddrFrom16(b.Addr), uint16(b.Port))
	}
	return netip.AddrPort{}
}

// bind returns a socket that does not listen yet. If shared is true, other sockets may listen on its address.
func bind(at netip.AddrPort, shared bool) (*Listener, error) {
	family, sa := sockaddr(at)
	fd, err := unix.Socket(family, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("failed to create a socket: %w", err)
	}
	options := []struct{ level, name int }{
		{unix.SOL_SOCKET, unix.SO_REUSEADDR},
		{unix.IPPROTO_TCP, unix.TCP_NODELAY}, // inherited by connections
	}
	if shared {
		options = append(options, struct{ level, name int }{unix.SOL_SOCKET, unix.SO_REUSEPORT})
	}
	if family == unix.AF_INET6 && !at.Addr().IsUnspecified() {
		options = append(options, struct{ level, name int }{unix.IPPROTO_IPV6, unix.IPV6_V6ONLY})
	}
	for _, o := range options {
		if err := unix.SetsockoptInt(fd, o.level, o.name, 1); err != nil {
			unix.Close(fd)
			return nil, fmt.Errorf("failed to set a socket option for %s: %w", at, err)
		}
	}
	err = unix.Bind(fd, sa)
	early := errors.Is(err, unix.EADDRNOTAVAIL)
	if early && freeBind(fd, family) == nil {
		err = unix.Bind(fd, sa)
	}
	if err != nil {
		unix.Close(fd)
		return nil, fmt.Errorf("failed to listen on %s: %w", at, err)
	}
	return &Listener{Address: at, fd: fd, early: early}, nil
}

// freeBind allows a socket to bind to an address that no interface has (ip(7), IP_FREEBIND; for IPv6 since Linux 4.15).
func freeBind(fd, family int) error {
	if family == unix.AF_INET6 {
		return unix.SetsockoptInt(fd, unix.IPPROTO_IPV6, unix.IPV6_FREEBIND, 1)
	}
	return unix.SetsockoptInt(fd, unix.IPPROTO_IP, unix.IP_FREEBIND, 1)
}

// Close closes a listener that was not added to a loop.
func (ln *Listener) Close() {
	for _, fd := range ln.Descriptors() {
		_ = unix.Close(fd)
	}
}

// Serve starts to accept connections of ln.
func (l *Loop) Serve(ln *Listener, accept Accept) error {
	for _, x := range ln.extra {
		if err := l.Serve(x, accept); err != nil {
			return err
		}
	}
	ln.accept = accept
	if err := l.control(unix.EPOLL_CTL_ADD, ln.fd, unix.EPOLLIN, 0); err != nil {
		return err
	}
	l.listeners[int32(ln.fd)] = ln
	if ln.early && l.ID == 0 { // log it only once, because each loop has a socket for the address
		l.log.Warn("no interface has the address of a listener; it will be served as soon as the address is assigned", "listener", ln.Address.String())
	}
	return nil
}

// Leave accepts all connections that are already waiting, and closes ln.
func (l *Loop) Leave(ln *Listener) {
	if l.listeners[int32(ln.fd)] != ln {
		return
	}
	for _, x := range ln.extra {
		l.Leave(x)
	}
	for n := 0; n <= backlog && l.acceptSome(ln, 1); n++ {
	}
	delete(l.listeners, int32(ln.fd))
	_ = l.control(unix.EPOLL_CTL_DEL, ln.fd, 0, 0) // closing is not enough if another process has the socket
	unix.Close(ln.fd)
}

// accept handles the event of a listener. During a shortage it accepts one client in each turn, so that this client can connect to a server
// before the next one takes a file descriptor.
func (l *Loop) accept(ln *Listener) {
	n := perAccept
	if l.starved != 0 {
		n = 1
	}
	l.acceptSome(ln, n)
}

// acceptSome accepts up to n connections, and reports whether there may be more.
func (l *Loop) acceptSome(ln *Listener, n int) bool {
	for range n {
		l.fromLen = uint32(unsafe.Sizeof(l.from))
		fd, _, errno := unix.RawSyscall6(unix.SYS_ACCEPT4, uintptr(ln.fd), uintptr(unsafe.Pointer(&l.from)), uintptr(unsafe.Pointer(&l.fromLen)), unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0, 0)
		switch errno {
		case 0:
		case unix.EAGAIN:
			return false
		case unix.EMFILE, unix.ENFILE, unix.ENOBUFS, unix.ENOMEM:
			l.starve(errno)
			return false
		default: // the client has disconnected, or another error that accept(2) lists as temporary
			continue
		}
		if int(fd) >= l.maxFiles-reserved {
			l.parked = append(l.parked, parked{ln, int(fd), l.peer()})
			l.starve(unix.EMFILE)
			return false
		}
		ln.accept(l, int(fd), l.peer())
	}
	return true
}

func (l *Loop) peer() netip.AddrPort {
	switch l.from.Addr.Family {
	case unix.AF_INET:
		sa := (*unix.RawSockaddrInet4)(unsafe.Pointer(&l.from))
		return netip.AddrPortFrom(netip.AddrFrom4(sa.Addr), port(&sa.Port))
	case unix.AF_INET6:
		sa := (*unix.RawSockaddrInet6)(unsafe.Pointer(&l.from))
		return netip.AddrPortFrom(netip.AddrFrom16(sa.Addr).Unmap(), port(&sa.Port))
	}
	return netip.AddrPort{}
}

func port(p *uint16) uint16 { return binary.BigEndian.Uint16((*[2]byte)(unsafe.Pointer(p))[:]) }
