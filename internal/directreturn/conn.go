package directreturn

import (
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	// SocketName is the agent's socket, in its runtime directory.
	SocketName = "direct-return.sock"
	// Network is the type of that socket.
	Network = "unixpacket"

	maxPacket = 64 << 10
)

// Conn is a session between a distributor and its agent.
//
// It uses raw system calls that never block. A send wakes up the peer, which often preempts the sender; if the Go runtime knew of the
// call, its monitor would pass the processor (P) to another thread, and then poll every 20 µs.
type Conn struct {
	socket   io.Closer
	raw      syscall.RawConn
	buf, oob []byte
}

func newConn(socket io.Closer, raw syscall.RawConn) *Conn {
	return &Conn{socket: socket, raw: raw, buf: make([]byte, maxPacket), oob: make([]byte, unix.CmsgSpace(2*4))}
}

// NewConn returns the agent's end of a session. Read it with [Conn.Receive].
func NewConn(c *net.UnixConn) *Conn {
	raw, _ := c.SyscallConn() // fails only for nil
	return newConn(c, raw)
}

// Dial connects to an agent without waiting. The Go runtime does not watch the socket, because each packet would wake up one of its
// threads: use [Conn.Watch] and [Conn.TryReceive].
func Dial(path string) (*Conn, error) {
	fd, err := unix.Socket(unix.AF_UNIX, unix.SOCK_SEQPACKET|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, os.NewSyscallError("socket", err)
	}
	err = unix.Connect(fd, &unix.SockaddrUnix{Name: path})
	if err == nil {
		err = unix.SetNonblock(fd, false) // otherwise NewFile adds it to the runtime's poller
	}
	if err != nil {
		_ = unix.Close(fd)
		return nil, &os.PathError{Op: "connect", Path: path, Err: err}
	}
	f := os.NewFile(uintptr(fd), path)
	raw, _ := f.SyscallConn() // fails only for nil
	return newConn(f, raw), nil
}

// Close ends the session.
func (c *Conn) Close() { _ = c.socket.Close() }

// Watch calls add with the file descriptor, which stays open until add returns. It fails after Close.
func (c *Conn) Watch(add func(fd int) error) (err error) {
	closed := c.raw.Control(func(fd uintptr) { err = add(int(fd)) })
	return errors.Join(closed, err)
}

// Send sends messages without waiting, and returns how many the socket has accepted. It is safe for concurrent use.
func (c *Conn) Send(list ...Message) int { return c.send(list, nil) }

// Offer is like Send, for one message with its sockets.
func (c *Conn) Offer(m Message, downstream, upstream int) bool {
	return c.send([]Message{m}, unix.UnixRights(downstream, upstream)) == 1
}

func (c *Conn) send(list []Message, rights []byte) (sent int) {
	if len(list) == 0 {
		return 0
	}
	_ = c.raw.Control(func(fd uintptr) { // fails after Close
		for packet, n := range Pack(list, maxPacket) {
			if _, _, errno := transfer(unix.SYS_SENDMSG, fd, packet, rights, unix.MSG_NOSIGNAL); errno != 0 {
				return
			}
			sent += n
		}
	})
	return sent
}

// transfer calls sendmsg or recvmsg without waiting, and returns the lengths of the data and of the control messages.
func transfer(call, fd uintptr, data, control []byte, flags uintptr) (n, controlSize int, errno unix.Errno) {
	iov := unix.Iovec{Base: unsafe.SliceData(data)}
	iov.SetLen(len(data))
	msg := unix.Msghdr{Iov: &iov, Iovlen: 1, Control: unsafe.SliceData(control)}
	msg.SetControllen(len(control))
	size, _, errno := unix.RawSyscall(call, fd, uintptr(unsafe.Pointer(&msg)), flags|unix.MSG_DONTWAIT)
	return int(size), int(msg.Controllen), errno
}

// Receive waits for a packet. The data of its messages is valid until the next call. The caller must close the file descriptors.
func (c *Conn) Receive() (list []Message, fds []int, err error) {
	var n, oobn int
	var errno unix.Errno
	if err := c.raw.Read(func(fd uintptr) bool {
		n, oobn, errno = transfer(unix.SYS_RECVMSG, fd, c.buf, c.oob, unix.MSG_CMSG_CLOEXEC)
		return errno != unix.EAGAIN
	}); err != nil {
		return nil, nil, err
	}
	if errno != 0 {
		return nil, nil, errno
	}
	controls, _ := unix.ParseSocketControlMessage(c.oob[:oobn])
	for i := range controls {
		more, _ := unix.ParseUnixRights(&controls[i])
		fds = append(fds, more...)
	}
	if n == 0 && len(fds) == 0 {
		return nil, nil, io.EOF
	}
	return Unpack(c.buf[:n]), fds, nil
}

// TryReceive is like Receive, but returns no messages if no packet is waiting, and accepts no file descriptors.
func (c *Conn) TryReceive() ([]Message, error) {
	var n int
	var errno unix.Errno
	err := c.raw.Control(func(fd uintptr) { n, _, errno = transfer(unix.SYS_RECVMSG, fd, c.buf, nil, 0) })
	switch {
	case err != nil, errno == unix.EAGAIN:
		return nil, err
	case errno != 0:
		return nil, errno
	case n == 0:
		return nil, io.EOF
	}
	return Unpack(c.buf[:n]), nil
}
