package linkwatch

import (
	"bytes"
	"cmp"
	"errors"
	"os"
	"slices"
	"sync"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/host/dump"
)

// manyLinks is the number of interfaces from which a listing is worth the socket that keeps it valid.
const manyLinks = 64

// cache has the last large listing, which all loops of a daemon share.
var cache struct {
	sync.Mutex
	links     []netlink.Link // nil for none
	namespace uint64
	changes   int // a socket that has subscribed to notifications before the listing
}

// List returns the interfaces of the caller's network namespace, without statistics. The caller must not modify them. With many
// interfaces, it reuses a listing until the kernel reports a change. The kernel does that before the change returns, but up to a second
// after the loss or return of a carrier.
func List() ([]netlink.Link, error) {
	here := namespace()
	cache.Lock()
	defer cache.Unlock()
	if cache.links != nil {
		_, _, err := unix.Recvfrom(cache.changes, make([]byte, 1), unix.MSG_DONTWAIT)
		if errors.Is(err, unix.EAGAIN) && cache.namespace == here {
			return slices.Clone(cache.links), nil
		}
		_ = unix.Close(cache.changes)
		cache.links = nil
	}
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC, unix.NETLINK_ROUTE)
	if err != nil {
		return nil, os.NewSyscallError("socket", err)
	}
	subscribed := unix.Bind(fd, &unix.SockaddrNetlink{Family: unix.AF_NETLINK, Groups: unix.RTMGRP_LINK}) == nil
	links, err := dump.All(readLinks)
	if err == nil && subscribed && here != 0 && len(links) >= manyLinks {
		cache.links, cache.namespace, cache.changes = slices.Clone(links), here, fd
	} else {
		_ = unix.Close(fd)
	}
	return links, err
}

// Lister lists the interfaces in the namespace of a handle.
type Lister struct {
	handle *netlink.Handle
	home   uint64
}

// NewLister returns the Lister for a handle that the calling thread has just opened.
func NewLister(h *netlink.Handle) Lister { return Lister{h, namespace()} }

// List is like [List].
func (l Lister) List() ([]netlink.Link, error) {
	if l.home != 0 && l.home == namespace() {
		return List()
	}
	return dump.All(l.handle.LinkList)
}

// namespace identifies the network namespace of the calling thread; 0 without /proc.
func namespace() uint64 {
	var st unix.Stat_t
	_ = unix.Stat("/proc/thread-self/ns/net", &st)
	return st.Ino
}

func readLinks() (out []netlink.Link, invalid error) {
	const skipStatistics = 1 << 3 // RTEXT_FILTER_SKIP_STATS
	err := dump.Each(unix.RTM_GETLINK, func(m []byte) bool {
		var l netlink.Link
		l, invalid = netlink.LinkDeserialize(nil, bytes.Clone(m))
		if invalid != nil {
			return false
		}
		a := l.Attrs() // its addresses would keep the whole message in memory
		a.HardwareAddr, a.PermHWAddr, a.Statistics = bytes.Clone(a.HardwareAddr), bytes.Clone(a.PermHWAddr), nil
		out = append(out, l)
		return true
	}, nl.NewIfInfomsg(unix.AF_UNSPEC), nl.NewRtAttr(unix.IFLA_EXT_MASK, nl.Uint32Attr(skipStatistics)))
	return out, cmp.Or(invalid, err)
}
