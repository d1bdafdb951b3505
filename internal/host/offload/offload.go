// Package offload reads and changes how network interfaces merge incoming packets.
package offload

import (
	"errors"
	"os"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Feature is a bit in a word that ethtool's ioctl reads and writes (include/uapi/linux/ethtool.h).
type Feature struct{ get, set, bit uint32 }

var (
	// LRO is large receive offload: the card merges segments, and the driver does not parse their headers.
	LRO = Feature{unix.ETHTOOL_GFLAGS, unix.ETHTOOL_SFLAGS, 1 << 15}
	// GRO is generic receive offload: the kernel parses and merges segments, and can split them again.
	GRO = Feature{unix.ETHTOOL_GGRO, unix.ETHTOOL_SGRO, 1}
)

// Conn reaches the interfaces of the network namespace in which it was opened.
type Conn struct{ fd int }

// Open returns a Conn, which the caller must close.
func Open() (*Conn, error) {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, os.NewSyscallError("socket", err)
	}
	return &Conn{fd}, nil
}

// Close releases the socket.
func (c *Conn) Close() { _ = unix.Close(c.fd) }

// Has reports whether a feature of an interface is on. It is off if the driver lacks the ioctl.
func (c *Conn) Has(link string, f Feature) bool {
	word, err := c.ioctl(link, f.get, 0)
	return err == nil && word&f.bit != 0
}

// Set turns a feature on or off until the next boot. Some drivers reset their link for that. It needs CAP_NET_ADMIN.
func (c *Conn) Set(link string, f Feature, on bool) error {
	word, err := c.ioctl(link, f.get, 0)
	if err != nil || (word&f.bit != 0) == on {
		return err
	}
	if _, err := c.ioctl(link, f.set, word^f.bit); err != nil {
		return err
	}
	if c.Has(link, f) != on { // the kernel only records the request, and reports no failure of the driver
		return errors.New("the driver has not applied the change")
	}
	return nil
}

func (c *Conn) ioctl(link string, command, word uint32) (uint32, error) {
	value := struct{ command, word uint32 }{command, word}
	var request struct {
		name [unix.IFNAMSIZ]byte
		data unsafe.Pointer
		_    [16]byte // struct ifreq is larger
	}
	copy(request.name[:len(request.name)-1], link)
	request.data = unsafe.Pointer(&value)
	if _, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(c.fd), unix.SIOCETHTOOL, uintptr(unsafe.Pointer(&request))); errno != 0 {
		return 0, os.NewSyscallError("ioctl SIOCETHTOOL", errno)
	}
	return value.word, nil
}
