package dump

import (
	"encoding/binary"
	"os"
	"sync"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// buffers receive the parts of listings. The kernel sends up to 32 KiB at a time, unless a single entry is larger.
var buffers = sync.Pool{New: func() any { return new([64 << 10]byte) }}

// Each passes the entries of an rtnetlink listing to f, until f returns false. It allocates no memory for them, so f must not retain one.
// The kernel applies the filters in the request from Linux 4.20 on; f must also apply them. The listing is from the network namespace of
// the caller. If a change has interrupted it, the error is [netlink.ErrDumpInterrupted].
func Each(command int, f func(entry []byte) bool, request ...nl.NetlinkRequestData) error {
	return EachOf(unix.NETLINK_ROUTE, command, f, request...)
}

// EachOf is like [Each], for any protocol of netlink.
func EachOf(protocol, command int, f func(entry []byte) bool, request ...nl.NetlinkRequestData) error {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC, protocol)
	if err != nil {
		return os.NewSyscallError("socket", err)
	}
	defer unix.Close(fd) // this also ends an incomplete listing
	_ = unix.SetsockoptInt(fd, unix.SOL_NETLINK, unix.NETLINK_GET_STRICT_CHK, 1)
	r := nl.NewNetlinkRequest(command, unix.NLM_F_DUMP)
	r.Data = request
	if _, err := unix.Write(fd, r.Serialize()); err != nil {
		return os.NewSyscallError("write", err)
	}
	buffer := buffers.Get().(*[64 << 10]byte)
	defer buffers.Put(buffer)
	var s stream
	for !s.done {
		// Each call makes the kernel queue the next part, so there is nothing to wait for.
		n, _, err := unix.Recvfrom(fd, buffer[:], unix.MSG_DONTWAIT)
		if err != nil {
			return os.NewSyscallError("recvfrom", err)
		}
		s.deliver(buffer[:n], f)
	}
	return s.err
}

// stream is the state of a listing.
type stream struct {
	done bool
	err  error
}

// deliver passes the entries in one part of the listing to f.
func (s *stream) deliver(b []byte, f func([]byte) bool) {
	for len(b) >= unix.SizeofNlMsghdr && !s.done {
		size, kind := int(binary.NativeEndian.Uint32(b)), binary.NativeEndian.Uint16(b[4:])
		if size < unix.SizeofNlMsghdr+4 || size > len(b) {
			s.done, s.err = true, unix.EMSGSIZE
			return
		}
		if binary.NativeEndian.Uint16(b[6:])&unix.NLM_F_DUMP_INTR != 0 {
			s.err = netlink.ErrDumpInterrupted
		}
		body, last := b[unix.SizeofNlMsghdr:size], kind == unix.NLMSG_DONE || kind == unix.NLMSG_ERROR
		if code := int32(binary.NativeEndian.Uint32(body)); last && code < 0 {
			s.err = unix.Errno(-code)
		}
		s.done, b = last || !f(body), b[min((size+3)&^3, len(b)):]
	}
}
