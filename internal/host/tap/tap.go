// Package tap opens packet sockets that observe incoming packets without making the kernel copy them.
//
// The kernel runs the filter of a socket for ETH_P_ALL before the IP stack. A socket for ETH_P_IP or ETH_P_IPV6 can run after it, so the
// stack must clone each packet, and copy it before forwarding. If a socket also sees outgoing packets, each is cloned before the filter
// runs. Every packet of a client passes every tap, so their number must not depend on services, servers or faults.
package tap

import (
	"encoding/binary"
	"errors"
	"fmt"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"
)

// AllInterfaces is the index that selects every interface.
const AllInterfaces = 0

// Open returns a non-blocking socket for the incoming packets of all interfaces, without link headers. attach must add a filter.
func Open(attach func(fd int) error) (int, error) { return OpenOn(AllInterfaces, attach) }

// OpenOn is like Open, for the interface with an index. The packets of other interfaces do not pass the socket.
func OpenOn(index int, attach func(fd int) error) (int, error) {
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return 0, fmt.Errorf("failed to open a packet socket, which requires CAP_NET_RAW: %w", err)
	}
	err = errors.Join(unix.SetsockoptInt(fd, unix.SOL_PACKET, unix.PACKET_IGNORE_OUTGOING, 1), attach(fd))
	if err == nil {
		err = bind(fd, index, unix.ETH_P_ALL)
	}
	if err != nil {
		_ = unix.Close(fd)
		return 0, fmt.Errorf("failed to set up a packet socket, which requires Linux 4.20: %w", err)
	}
	return fd, nil
}

// Bind selects the packets of a socket for all interfaces by their type.
func Bind(fd int, etherType uint16) error { return bind(fd, AllInterfaces, etherType) }

func bind(fd, index int, etherType uint16) error {
	protocol := binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, etherType))
	return unix.Bind(fd, &unix.SockaddrLinklayer{Protocol: protocol, Ifindex: index})
}

// IsOn reports whether a socket is still bound to an interface. It ends with that, even if another interface gets the index.
func IsOn(fd, index int) bool {
	address, _ := unix.Getsockname(fd)
	bound, ok := address.(*unix.SockaddrLinklayer)
	return ok && bound.Ifindex == index
}

// SetFilter replaces the filter of a socket.
func SetFilter(fd int, instructions []bpf.Instruction) error {
	program, err := bpf.Assemble(instructions)
	if err != nil {
		return err
	}
	filter := make([]unix.SockFilter, len(program))
	for i, x := range program {
		filter[i] = unix.SockFilter{Code: x.Op, Jt: x.Jt, Jf: x.Jf, K: x.K}
	}
	return unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]})
}
