// Package tcpsockets lists and ends the TCP connections of other programs, in the network namespace of the calling thread.
package tcpsockets

import (
	"errors"
	"fmt"
	"net/netip"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/host/sockdiag"
)

// connected selects the states in which a program may still use a socket (include/net/tcp_states.h).
const connected = 1<<unix.BPF_TCP_ESTABLISHED | 1<<unix.BPF_TCP_SYN_SENT | 1<<unix.BPF_TCP_FIN_WAIT1 | 1<<unix.BPF_TCP_FIN_WAIT2 |
	1<<unix.BPF_TCP_CLOSE_WAIT | 1<<unix.BPF_TCP_LAST_ACK | 1<<unix.BPF_TCP_CLOSING

// Socket is this host's end of a TCP connection. The IPv4 addresses of a dual-stack socket are not mapped.
type Socket struct {
	Local, Peer netip.AddrPort

	id sockdiag.ID
}

// List returns the connected sockets for which match is true.
func List(match func(*Socket) bool) (out []Socket, err error) {
	c, err := sockdiag.Open()
	if err != nil {
		return nil, err
	}
	defer c.Close()
	for _, family := range []uint8{unix.AF_INET, unix.AF_INET6} {
		err := c.List(sockdiag.Query{Family: family, Protocol: unix.IPPROTO_TCP, States: connected}, func(m sockdiag.Message) {
			if s := (Socket{sockdiag.Unmap(m.Local()), sockdiag.Unmap(m.Peer()), m.ID}); match(&s) {
				out = append(out, s)
			}
		})
		if err != nil {
			return nil, fmt.Errorf("failed to list the TCP sockets: %w", err)
		}
	}
	return out, nil
}

// Abort closes sockets like "ss --kill": their programs get the error ECONNABORTED. The peer of a socket whose address has been removed
// may receive nothing; see [Tickle]. Abort needs CAP_NET_ADMIN. The error wraps [errors.ErrUnsupported] if the kernel cannot do this.
func Abort(list []Socket) error {
	c, err := sockdiag.Open()
	if err != nil {
		return err
	}
	defer c.Close()
	for i := range list {
		err := c.Destroy(list[i].id)
		switch {
		case err == nil, errors.Is(err, unix.ENOENT), errors.Is(err, unix.ESTALE): // closed in the meantime
		case errors.Is(err, errors.ErrUnsupported):
			return fmt.Errorf("the kernel cannot close sockets (CONFIG_INET_DIAG_DESTROY): %w", err)
		default:
			return fmt.Errorf("failed to close the connection from %s to %s: %w", list[i].Peer, list[i].Local, err)
		}
	}
	return nil
}
