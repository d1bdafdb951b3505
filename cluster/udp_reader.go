package cluster

import (
	"encoding/binary"
	"net"
	"os"
	"strconv"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// udpReader receives packets with a raw system call, which is safe because the socket does not block. An ordinary call would wake the
// runtime's monitor thread for each heartbeat, which triples the context switches. The next timer or ordinary call still wakes it.
type udpReader struct {
	conn    syscall.RawConn
	attempt func(fd uintptr) bool // the method receive, allocated once
	buffer  []byte

	// The result of the last attempt.
	size   int
	errno  unix.Errno
	source unix.RawSockaddrInet6 // or the shorter RawSockaddrInet4
}

func newUDPReader(c *net.UDPConn) (*udpReader, error) {
	conn, err := c.SyscallConn()
	r := &udpReader{conn: conn, buffer: make([]byte, largestDatagram)}
	r.attempt = r.receive
	return r, err
}

// read waits for a packet, which is valid until the next call.
func (r *udpReader) read() ([]byte, error) {
	if err := r.conn.Read(r.attempt); err != nil {
		return nil, err
	}
	if r.errno != 0 {
		return nil, os.NewSyscallError("recvfrom", r.errno)
	}
	return r.buffer[:r.size], nil
}

func (r *udpReader) receive(fd uintptr) (done bool) {
	length := uint32(unsafe.Sizeof(r.source))
	size, _, errno := unix.RawSyscall6(unix.SYS_RECVFROM, fd, uintptr(unsafe.Pointer(&r.buffer[0])), uintptr(len(r.buffer)), unix.MSG_DONTWAIT,
		uintptr(unsafe.Pointer(&r.source)), uintptr(unsafe.Pointer(&length)))
	r.size, r.errno = int(size), errno
	return errno != unix.EAGAIN
}

// sender returns the source of the last packet.
func (r *udpReader) sender() *net.UDPAddr {
	source := r.source
	from := &net.UDPAddr{Port: int(binary.BigEndian.Uint16(binary.NativeEndian.AppendUint16(nil, source.Port)))}
	if source.Family == unix.AF_INET {
		from.IP = binary.NativeEndian.AppendUint32(nil, source.Flowinfo) // in the place of sin_addr
		return from
	}
	from.IP = source.Addr[:]
	if source.Scope_id != 0 {
		from.Zone = strconv.FormatUint(uint64(source.Scope_id), 10)
	}
	return from
}

// wakeMonitor wakes the runtime's monitor thread, which preempts long computations and polls the network meanwhile.
func wakeMonitor() { _, _, _ = unix.Syscall(unix.SYS_GETPID, 0, 0, 0) }
