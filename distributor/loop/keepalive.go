package loop

import (
	"sync"

	"golang.org/x/sys/unix"
)

type tcpOption struct{ name, value int }

// keepAliveOptions returns the options that detect a vanished peer within two minutes, except where the host's settings are stricter.
// TCP_USER_TIMEOUT is not among them, because it would also end connections whose peer merely does not read.
var keepAliveOptions = sync.OnceValue(func() (needed []tcpOption) {
	all := []tcpOption{{unix.TCP_KEEPIDLE, 60}, {unix.TCP_KEEPINTVL, 10}, {unix.TCP_KEEPCNT, 6}}
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return all
	}
	defer unix.Close(fd)
	for _, o := range all {
		if ofHost, err := unix.GetsockoptInt(fd, unix.IPPROTO_TCP, o.name); err != nil || ofHost > o.value {
			needed = append(needed, o)
		}
	}
	return needed
})

// keepAlive enables TCP keepalive. Connections inherit it from their listener. It only fails for Unix sockets, which need none.
func keepAlive(fd int) {
	for _, o := range keepAliveOptions() {
		if unix.SetsockoptInt(fd, unix.IPPROTO_TCP, o.name, o.value) != nil {
			return
		}
	}
	_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_KEEPALIVE, 1)
}

// SetKeepAlive enables or disables TCP keepalive. Accepted connections start with it.
func (c *Conn) SetKeepAlive(on bool) {
	switch {
	case c.flags&closed != 0:
	case on:
		keepAlive(int(c.fd))
	default:
		_ = unix.SetsockoptInt(int(c.fd), unix.SOL_SOCKET, unix.SO_KEEPALIVE, 0) // cannot fail for an open socket
	}
}
