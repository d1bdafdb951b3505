package directreturn

import (
	"errors"
	"io"
	"net"
	"syscall"
	"time"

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
type Conn struct {
	conn     *net.UnixConn
	raw      syscall.RawConn
	buf, oob []byte
}

// NewConn returns the session on a connection.
func NewConn(c *net.UnixConn) *Conn {
	raw, _ := c.SyscallConn() // fails only for nil
	return &Conn{conn: c, raw: raw, buf: make([]byte, maxPacket), oob: make([]byte, unix.CmsgSpace(2*4))}
}

// Dial connects to an agent.
func Dial(path string) (*Conn, error) {
	c, err := net.DialTimeout(Network, path, time.Second)
	if err != nil {
		return nil, err
	}
	return NewConn(c.(*net.UnixConn)), nil
}

// Close ends the session.
func (c *Conn) Close() { _ = c.conn.Close() }

// Send sends messages without waiting, and returns how many the socket has accepted. It is safe for concurrent use.
func (c *Conn) Send(list ...Message) int { return c.send(list, nil) }

// Offer is like Send, for one message with its sockets.
func (c *Conn) Offer(m Message, downstream, upstream int) bool {
	return c.send([]Message{m}, unix.UnixRights(downstream, upstream)) == 1
}

func (c *Conn) send(list []Message, rights []byte) (sent int) {
	_ = c.raw.Control(func(fd uintptr) { // fails after Close
		for packet, n := range Pack(list, maxPacket) {
			if unix.Sendmsg(int(fd), packet, rights, nil, unix.MSG_DONTWAIT|unix.MSG_NOSIGNAL) != nil {
				return
			}
			sent += n
		}
	})
	return sent
}

// Receive waits for a packet. The data of its messages is valid until the next call. The caller must close the file descriptors.
func (c *Conn) Receive() (list []Message, fds []int, err error) {
	n, oobn, _, _, err := c.conn.ReadMsgUnix(c.buf, c.oob)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, nil, err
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
