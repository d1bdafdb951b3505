// Package tcpsockets lists and ends the TCP connections of other programs, in the network namespace of the calling thread.
package tcpsockets

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"

	"github.com/vishvananda/netlink/nl"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"
)

// Layout of include/uapi/linux/inet_diag.h.
const (
	messageSize = 72 // struct inet_diag_msg
	offID       = 4  // of its struct inet_diag_sockid
	idSize      = 48
	// Offsets in struct inet_diag_sockid.
	offPort, offPeerPort, offAddr, offPeerAddr = 0, 2, 4, 20
)

// connected selects the states in which a program may still use a socket (include/net/tcp_states.h).
const connected = 1<<unix.BPF_TCP_ESTABLISHED | 1<<unix.BPF_TCP_SYN_SENT | 1<<unix.BPF_TCP_FIN_WAIT1 | 1<<unix.BPF_TCP_FIN_WAIT2 |
	1<<unix.BPF_TCP_CLOSE_WAIT | 1<<unix.BPF_TCP_LAST_ACK | 1<<unix.BPF_TCP_CLOSING

// Socket is this host's end of a TCP connection. The IPv4 addresses of a dual-stack socket are not mapped.
type Socket struct {
	Local, Peer netip.AddrPort

	family uint8
	id     [idSize]byte // includes a cookie, which distinguishes it from a later socket with the same addresses
}

// request is struct inet_diag_req_v2.
type request struct {
	family uint8
	id     [idSize]byte
}

func (r request) Len() int { return 8 + idSize }

func (r request) Serialize() []byte {
	return append(binary.NativeEndian.AppendUint32([]byte{r.family, unix.IPPROTO_TCP, 0, 0}, connected), r.id[:]...)
}

// dial opens a netlink socket on which each call has a timeout of one second.
func dial() (*nl.SocketHandle, error) {
	s, err := nl.GetNetlinkSocketAt(netns.None(), netns.None(), unix.NETLINK_INET_DIAG)
	if err != nil {
		return nil, fmt.Errorf("failed to open a sock_diag socket: %w", err)
	}
	timeout := unix.Timeval{Sec: 1}
	if err := errors.Join(s.SetSendTimeout(&timeout), s.SetReceiveTimeout(&timeout)); err != nil {
		s.Close()
		return nil, fmt.Errorf("failed to set the timeout of a sock_diag socket: %w", err)
	}
	return &nl.SocketHandle{Socket: s}, nil
}

func execute(h *nl.SocketHandle, command, flags int, r request, each func([]byte)) error {
	req := nl.NewNetlinkRequest(command, flags)
	req.Sockets = map[int]*nl.SocketHandle{unix.NETLINK_INET_DIAG: h}
	req.AddData(r)
	return req.ExecuteIter(unix.NETLINK_INET_DIAG, 0, func(b []byte) bool {
		each(b)
		return true
	})
}

// List returns the connected sockets for which match is true.
func List(match func(*Socket) bool) (out []Socket, err error) {
	h, err := dial()
	if err != nil {
		return nil, err
	}
	defer h.Close()
	for _, family := range []uint8{unix.AF_INET, unix.AF_INET6} {
		err := execute(h, nl.SOCK_DIAG_BY_FAMILY, unix.NLM_F_DUMP, request{family: family}, func(b []byte) {
			if len(b) < messageSize {
				return
			}
			s := Socket{family: family, id: [idSize]byte(b[offID:])}
			s.Local, s.Peer = s.endpoint(offAddr, offPort), s.endpoint(offPeerAddr, offPeerPort)
			if match(&s) {
				out = append(out, s)
			}
		})
		if err != nil {
			return nil, fmt.Errorf("failed to list the TCP sockets: %w", err)
		}
	}
	return out, nil
}

func (s *Socket) endpoint(addr, port int) netip.AddrPort {
	a := netip.AddrFrom4([4]byte(s.id[addr:]))
	if s.family == unix.AF_INET6 {
		a = netip.AddrFrom16([16]byte(s.id[addr:])).Unmap()
	}
	return netip.AddrPortFrom(a, binary.BigEndian.Uint16(s.id[port:]))
}

// Abort closes sockets like "ss --kill": their programs get the error ECONNABORTED. The peer of a socket whose address has been removed
// may receive nothing; see [Tickle]. Abort needs CAP_NET_ADMIN. The error wraps [errors.ErrUnsupported] if the kernel cannot do this.
func Abort(list []Socket) error {
	h, err := dial()
	if err != nil {
		return err
	}
	defer h.Close()
	for i := range list {
		err := execute(h, nl.SOCK_DESTROY, unix.NLM_F_ACK, request{list[i].family, list[i].id}, func([]byte) {})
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
