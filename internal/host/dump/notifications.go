package dump

import (
	"encoding/binary"
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// Notifications is the queue of the kernel's reports about changes, for a loop that runs anyway. Unlike a goroutine that waits for them,
// it causes no wake-ups. The kernel queues a report before the change returns.
type Notifications struct{ fd int }

// Subscribe returns the notifications of multicast groups below 33, such as RTNLGRP_LINK, in the network namespace of the caller.
func Subscribe(protocol int, groups ...int) (*Notifications, error) {
	const queueBytes = 1 << 20 // the kernel only allocates what is queued
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, protocol)
	if err != nil {
		return nil, os.NewSyscallError("socket", err)
	}
	address := unix.SockaddrNetlink{Family: unix.AF_NETLINK}
	for _, group := range groups {
		address.Groups |= 1 << (group - 1)
	}
	if unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, queueBytes) != nil {
		_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUF, queueBytes) // up to net.core.rmem_max
	}
	if err := unix.Bind(fd, &address); err != nil {
		_ = unix.Close(fd)
		return nil, os.NewSyscallError("bind", err)
	}
	return &Notifications{fd}, nil
}

// maxDrained limits the datagrams in one call of Drain, because the kernel may queue them as fast as they are read.
const maxDrained = 1 << 14

// Drain passes the type and the body of each queued notification to f, which must not retain the body. If the result is false, some were
// lost or remain, and the caller must list the objects again.
func (n *Notifications) Drain(f func(kind uint16, body []byte)) (complete bool) {
	if ready, err := unix.Poll([]unix.PollFd{{Fd: int32(n.fd), Events: unix.POLLIN}}, 0); ready == 0 && err == nil {
		return true // without a buffer, which the pool would often have to allocate
	}
	buffer := buffers.Get().(*[64 << 10]byte)
	defer buffers.Put(buffer)
	complete = true
	for range maxDrained {
		size, err := unix.Read(n.fd, buffer[:])
		switch {
		case errors.Is(err, unix.ENOBUFS):
			complete = false
		case err != nil:
			return complete && errors.Is(err, unix.EAGAIN)
		case !eachMessage(buffer[:size], f):
			complete = false
		}
	}
	return false
}

// eachMessage calls f for the messages of a datagram, and reports whether none was truncated.
func eachMessage(b []byte, f func(kind uint16, body []byte)) bool {
	for len(b) >= unix.SizeofNlMsghdr {
		size := int(binary.NativeEndian.Uint32(b))
		if size < unix.SizeofNlMsghdr || size > len(b) {
			return false
		}
		f(binary.NativeEndian.Uint16(b[4:]), b[unix.SizeofNlMsghdr:size])
		b = b[min((size+3)&^3, len(b)):]
	}
	return true
}

// Close ends the subscription.
func (n *Notifications) Close() { _ = unix.Close(n.fd) }
