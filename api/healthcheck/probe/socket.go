package probe

import (
	"encoding/binary"
	"net/netip"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/api/spec"
)

// socket is a non-blocking TCP socket. Its system calls never block, so they bypass the scheduler of the runtime, which would wake its
// monitor thread for them.
type socket uintptr

// sockaddr has room for the socket addresses of both families.
type sockaddr [unix.SizeofSockaddrInet6]byte

// set stores an address, and returns its length.
func (s *sockaddr) set(a netip.AddrPort) uintptr {
	binary.BigEndian.PutUint16(s[2:], a.Port())
	if a.Addr().Is4() {
		binary.NativeEndian.PutUint16(s[:], unix.AF_INET)
		*(*[4]byte)(s[4:]) = a.Addr().As4()
		return unix.SizeofSockaddrInet4
	}
	binary.NativeEndian.PutUint16(s[:], unix.AF_INET6)
	*(*[16]byte)(s[8:]) = a.Addr().As16()
	return unix.SizeofSockaddrInet6
}

func (s *sockaddr) get() netip.AddrPort {
	a := netip.AddrFrom16([16]byte(s[8:]))
	if binary.NativeEndian.Uint16(s[:]) == unix.AF_INET {
		a = netip.AddrFrom4([4]byte(s[4:]))
	}
	return netip.AddrPortFrom(a, binary.BigEndian.Uint16(s[2:]))
}

// openSocket opens a socket in the family of an address.
func openSocket(to netip.Addr) (socket, unix.Errno) {
	family := uintptr(unix.AF_INET6)
	if to.Is4() {
		family = unix.AF_INET
	}
	fd, _, errno := unix.RawSyscall(unix.SYS_SOCKET, family, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	return socket(fd), errno
}

func (s socket) setOption(level, name uintptr, value uint32) unix.Errno {
	_, _, errno := unix.RawSyscall6(unix.SYS_SETSOCKOPT, uintptr(s), level, name, uintptr(unsafe.Pointer(&value)), 4, 0)
	return errno
}

// limitHops applies the hop limit of a place, if it has one.
func (s socket) limitHops(p *spec.Place) unix.Errno {
	switch {
	case p.HopLimit == 0:
		return 0
	case p.To.Addr().Is4():
		return s.setOption(unix.SOL_IP, unix.IP_TTL, uint32(p.HopLimit))
	}
	return s.setOption(unix.SOL_IPV6, unix.IPV6_UNICAST_HOPS, uint32(p.HopLimit))
}

func (s socket) bind(from netip.AddrPort) unix.Errno {
	var a sockaddr
	size := a.set(from)
	_, _, errno := unix.RawSyscall(unix.SYS_BIND, uintptr(s), uintptr(unsafe.Pointer(&a)), size)
	return errno
}

// connect starts to connect.
func (s socket) connect(to netip.AddrPort) unix.Errno {
	var a sockaddr
	size := a.set(to)
	_, _, errno := unix.RawSyscall(unix.SYS_CONNECT, uintptr(s), uintptr(unsafe.Pointer(&a)), size)
	if errno == unix.EINPROGRESS {
		return 0
	}
	return errno
}

// pendingError returns and clears the error of the socket.
func (s socket) pendingError() unix.Errno {
	var value uint32
	size := uint32(4)
	_, _, errno := unix.RawSyscall6(unix.SYS_GETSOCKOPT, uintptr(s), unix.SOL_SOCKET, unix.SO_ERROR,
		uintptr(unsafe.Pointer(&value)), uintptr(unsafe.Pointer(&size)), 0)
	if errno != 0 {
		return errno
	}
	return unix.Errno(value)
}

// localAddr returns the source of the connection; invalid after an error.
func (s socket) localAddr() netip.AddrPort {
	var a sockaddr
	size := uint32(len(a))
	_, _, errno := unix.RawSyscall(unix.SYS_GETSOCKNAME, uintptr(s), uintptr(unsafe.Pointer(&a)), uintptr(unsafe.Pointer(&size)))
	if errno != 0 {
		return netip.AddrPort{}
	}
	return a.get()
}

func (s socket) send(b []byte) (int, unix.Errno) {
	n, _, errno := unix.RawSyscall6(unix.SYS_SENDTO, uintptr(s), uintptr(unsafe.Pointer(&b[0])), uintptr(len(b)), unix.MSG_NOSIGNAL, 0, 0)
	return max(int(n), 0), errno
}

func (s socket) read(b []byte) (int, unix.Errno) {
	n, _, errno := unix.RawSyscall(unix.SYS_READ, uintptr(s), uintptr(unsafe.Pointer(&b[0])), uintptr(len(b)))
	return max(int(n), 0), errno
}

// resetOnClose makes close reset the connection.
func (s socket) resetOnClose() {
	linger := unix.Linger{Onoff: 1}
	_, _, _ = unix.RawSyscall6(unix.SYS_SETSOCKOPT, uintptr(s), unix.SOL_SOCKET, unix.SO_LINGER,
		uintptr(unsafe.Pointer(&linger)), unix.SizeofLinger, 0)
}

func (s socket) close() { _, _, _ = unix.RawSyscall(unix.SYS_CLOSE, uintptr(s), 0, 0) }
