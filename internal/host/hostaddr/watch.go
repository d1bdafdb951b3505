package hostaddr

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"time"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/host/tap"
)

// Watch calls changed once it has subscribed, and then after an interface or the set of IPv4 addresses has changed, at most once in gap,
// until ctx ends. It follows the local routes: the kernel reports an address again whenever its lifetime is renewed, but not its route.
func Watch(ctx context.Context, gap time.Duration, changed func()) error {
	fd, err := subscribeToLocalRoutes()
	if err != nil {
		return fmt.Errorf("failed to subscribe to the changes of addresses: %w", err)
	}
	socket := os.NewFile(uintptr(fd), "rtnetlink notifications")
	defer func() { _ = socket.Close() }()
	defer context.AfterFunc(ctx, func() { _ = socket.SetReadDeadline(time.Unix(1, 0)) })()
	conn, err := socket.SyscallConn()
	for err == nil {
		changed()
		select {
		case <-ctx.Done():
		case <-time.After(gap):
		}
		err = conn.Read(discardMessages)
	}
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// discardMessages empties a socket, and reports whether it had messages or has lost some.
func discardMessages(fd uintptr) (found bool) {
	var b [1]byte
	for {
		_, err := unix.Read(int(fd), b[:])
		if err != nil && !errors.Is(err, unix.ENOBUFS) {
			return found || !errors.Is(err, unix.EAGAIN)
		}
		found = true
	}
}

func subscribeToLocalRoutes() (int, error) {
	const offMessageType, offRouteType = 4, unix.NLMSG_HDRLEN + 7                               // struct nlmsghdr; struct rtmsg
	newLink := binary.BigEndian.Uint16(binary.NativeEndian.AppendUint16(nil, unix.RTM_NEWLINK)) // a filter loads in network order
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, unix.NETLINK_ROUTE)
	if err != nil {
		return 0, err
	}
	err = tap.SetFilter(fd, []bpf.Instruction{
		bpf.LoadAbsolute{Off: offMessageType, Size: 2},
		bpf.JumpIf{Cond: bpf.JumpEqual, Val: uint32(newLink), SkipTrue: 2},
		bpf.LoadAbsolute{Off: offRouteType, Size: 1},
		bpf.JumpIf{Cond: bpf.JumpEqual, Val: unix.RTN_LOCAL, SkipFalse: 1},
		bpf.RetConstant{Val: unix.NLMSG_HDRLEN},
		bpf.RetConstant{},
	})
	if err == nil {
		err = unix.Bind(fd, &unix.SockaddrNetlink{Family: unix.AF_NETLINK, Groups: unix.RTMGRP_LINK | unix.RTMGRP_IPV4_ROUTE})
	}
	if err != nil {
		_ = unix.Close(fd)
		return 0, err
	}
	return fd, nil
}
