package tcpsockets

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/host/checksum"
)

// Flow is one direction of a TCP connection.
type Flow struct{ From, To netip.AddrPort }

// Tickle sends an ACK with a wrong sequence number for each flow. From need not be an address of this host. The receiver responds with a
// correct ACK (RFC 9293, section 3.10.7.4), and the host that has From resets the connection if it does not know it. A connection that both
// ends know is not affected.
//
// Tickle needs CAP_NET_RAW. It continues after an error, and returns the first one.
func Tickle(flows []Flow) error {
	fds := make(map[int]int) // by family
	var first error
	for _, f := range flows {
		family, to := unix.AF_INET6, unix.Sockaddr(&unix.SockaddrInet6{Addr: f.To.Addr().As16()})
		if f.To.Addr().Is4() {
			family, to = unix.AF_INET, &unix.SockaddrInet4{Addr: f.To.Addr().As4()}
		}
		if _, open := fds[family]; !open {
			fd, err := openRaw(family)
			if err != nil {
				return fmt.Errorf("failed to open a raw socket: %w", err)
			}
			defer unix.Close(fd)
			fds[family] = fd
		}
		if err := unix.Sendto(fds[family], f.ack(), unix.MSG_DONTWAIT, to); err != nil {
			first = cmp.Or(first, fmt.Errorf("failed to send to %s: %w", f.To, err))
		}
	}
	return first
}

// sendBuffer is the send buffer of a raw socket, in bytes. Packets count against it until they are sent, also those that wait for the
// address of an unreachable neighbour.
const sendBuffer = 16 << 20

// openRaw returns a socket for packets that include their IP header.
func openRaw(family int) (int, error) {
	fd, err := unix.Socket(family, unix.SOCK_RAW|unix.SOCK_CLOEXEC, unix.IPPROTO_RAW)
	if err == nil && errors.Is(unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_SNDBUFFORCE, sendBuffer), unix.EPERM) {
		_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_SNDBUF, sendBuffer) // in a user namespace, the kernel limits the size
	}
	return fd, err
}

// ack returns an IP packet with an empty TCP segment whose sequence numbers are 0.
func (f Flow) ack() []byte {
	const size, flagACK, hops = 20, 0x10, 64
	addresses := append(f.From.Addr().AsSlice(), f.To.Addr().AsSlice()...)
	segment := make([]byte, size) // RFC 9293, section 3.1
	binary.BigEndian.PutUint16(segment, f.From.Port())
	binary.BigEndian.PutUint16(segment[2:], f.To.Port())
	segment[12], segment[13], segment[14] = size/4<<4, flagACK, 0xff // header length, flags, window
	binary.BigEndian.PutUint16(segment[16:], checksum.Internet(addresses, []byte{0, unix.IPPROTO_TCP, 0, size}, segment))

	header := []byte{0x60, 0, 0, 0, 0, size, unix.IPPROTO_TCP, hops} // RFC 8200, section 3
	if f.To.Addr().Is4() {
		header = []byte{0x45, 0, 0, 20 + size, 0, 0, 0, 0, hops, unix.IPPROTO_TCP, 0, 0} // RFC 791, section 3.1; the kernel adds the checksum
	}
	return append(append(header, addresses...), segment...)
}
