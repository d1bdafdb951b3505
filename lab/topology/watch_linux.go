package topology

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"sync"
	"syscall"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"
)

// AddressChange reports that a host has gained or lost an address on an interface other than loopback.
type AddressChange struct {
	Host      string
	Link      int    // index of the interface
	Interface string // eth0, ...; "" for an interface without a cable
	Addr      netip.Addr
	Has       bool
}

// loopback is the index of lo in every network namespace (net/core/dev.c).
const loopback = 1

// watch reads the address events of all hosts from a single socket (NETLINK_LISTEN_ALL_NSID, netlink(7)), so that they are in order across
// the whole lab. The kernel identifies namespaces by the IDs that they have in this one.
type watch struct {
	file *os.File
	done chan struct{}
	fn   func(AddressChange, error)

	reading sync.Mutex // guards buf, and keeps the calls of fn in order
	buf     [64 << 10]byte

	mu    sync.Mutex       // guards the following fields
	hosts map[int]*Machine // by namespace ID
}

// WatchAddresses calls fn for each change of an address on any host, one call at a time, until the World is closed. An error means that
// changes may have been missed. fn must return quickly. WatchAddresses must be called only once, and not on the thread of a host.
func (w *World) WatchAddresses(fn func(AddressChange, error)) error {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, unix.NETLINK_ROUTE)
	if err != nil {
		return fmt.Errorf("failed to open a netlink socket: %w", err)
	}
	wt := &watch{file: os.NewFile(uintptr(fd), "netlink"), done: make(chan struct{}), fn: fn, hosts: map[int]*Machine{}}
	err = errors.Join(
		unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, 4<<20),
		unix.SetsockoptInt(fd, unix.SOL_NETLINK, unix.NETLINK_LISTEN_ALL_NSID, 1),
		unix.Bind(fd, &unix.SockaddrNetlink{Family: unix.AF_NETLINK, Groups: unix.RTMGRP_IPV4_IFADDR | unix.RTMGRP_IPV6_IFADDR}))
	for _, m := range w.order {
		if err == nil {
			err = wt.add(m)
		}
	}
	if err != nil {
		wt.file.Close()
		return fmt.Errorf("failed to watch the addresses of the hosts: %w", err)
	}
	w.watch = wt
	go wt.read()
	return nil
}

// add assigns an ID to the namespace of a host, which is required to receive its events.
func (wt *watch) add(m *Machine) error {
	ns, err := netns.GetFromPath(m.Namespaces()["net"])
	if err != nil {
		return err
	}
	defer ns.Close()
	if err := netlink.SetNetNsIdByFd(int(ns), -1); err != nil && !errors.Is(err, unix.EEXIST) {
		return fmt.Errorf("failed to assign an ID to the namespace of %q: %w", m.Name, err)
	}
	id, err := netlink.GetNetNsIdByFd(int(ns))
	if err != nil {
		return fmt.Errorf("failed to read the ID of the namespace of %q: %w", m.Name, err)
	}
	wt.mu.Lock()
	defer wt.mu.Unlock()
	wt.hosts[id] = m
	return nil
}

// forget removes a host that is switched off.
func (wt *watch) forget(host string) {
	wt.mu.Lock()
	defer wt.mu.Unlock()
	for id, m := range wt.hosts {
		if m.Name == host {
			delete(wt.hosts, id)
		}
	}
}

func (wt *watch) close() {
	wt.file.Close()
	<-wt.done
}

func (wt *watch) read() {
	defer close(wt.done)
	raw, err := wt.file.SyscallConn()
	if err != nil {
		wt.fn(AddressChange{}, err)
		return
	}
	_ = raw.Read(func(fd uintptr) bool { return !wt.drain(fd) }) // fails when the file is closed
}

// FlushAddresses returns once the function of [World.WatchAddresses] has received all earlier changes. On a busy machine, it can otherwise
// get them several tenths of a second late.
func (w *World) FlushAddresses() {
	if w.watch == nil {
		return
	}
	if raw, err := w.watch.file.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { w.watch.drain(fd) }) // fails when the file is closed
	}
}

// drain passes on all waiting events, and reports whether the socket remains usable.
func (wt *watch) drain(fd uintptr) bool {
	wt.reading.Lock()
	defer wt.reading.Unlock()
	buf, oob := wt.buf[:], make([]byte, 256)
	for {
		n, oobn, _, _, err := unix.Recvmsg(int(fd), buf, oob, 0)
		switch {
		case errors.Is(err, unix.EAGAIN):
			return true
		case errors.Is(err, unix.EINTR):
			continue
		case err != nil: // ENOBUFS: events were lost, and the socket remains usable
			wt.fn(AddressChange{}, err)
			if !errors.Is(err, unix.ENOBUFS) {
				return false
			}
			continue
		}
		wt.mu.Lock()
		m := wt.hosts[namespaceOf(oob[:oobn])]
		wt.mu.Unlock()
		if m == nil {
			continue // a namespace that does not belong to this lab
		}
		changes, err := parseAddresses(buf[:n])
		if err != nil {
			wt.fn(AddressChange{}, err)
		}
		for _, c := range changes {
			if c.Link == loopback {
				continue
			}
			c.Host = m.Name
			if name, ok := m.links.Load(c.Link); ok {
				c.Interface = name.(string)
			}
			wt.fn(c, nil)
		}
	}
}

// namespaceOf returns the ID of the namespace that has sent a message, or -1 for the current one.
func namespaceOf(oob []byte) int {
	msgs, err := syscall.ParseSocketControlMessage(oob)
	if err != nil {
		return -1
	}
	for _, m := range msgs {
		if m.Header.Level == unix.SOL_NETLINK && m.Header.Type == unix.NETLINK_LISTEN_ALL_NSID && len(m.Data) >= 4 {
			return int(int32(binary.NativeEndian.Uint32(m.Data)))
		}
	}
	return -1
}

// parseAddresses parses RTM_NEWADDR and RTM_DELADDR (rtnetlink(7)): family, prefix length, flags and scope with one byte each, the interface
// index with four bytes, and attributes.
func parseAddresses(b []byte) ([]AddressChange, error) {
	msgs, err := syscall.ParseNetlinkMessage(b)
	if err != nil {
		return nil, fmt.Errorf("failed to read a netlink message: %w", err)
	}
	var out []AddressChange
	for _, m := range msgs {
		if m.Header.Type != unix.RTM_NEWADDR && m.Header.Type != unix.RTM_DELADDR {
			continue
		}
		if len(m.Data) < unix.SizeofIfAddrmsg {
			return out, fmt.Errorf("an address message of %d bytes is too short", len(m.Data))
		}
		c := AddressChange{Link: int(binary.NativeEndian.Uint32(m.Data[4:8])), Has: m.Header.Type == unix.RTM_NEWADDR}
		for b := m.Data[unix.SizeofIfAddrmsg:]; len(b) >= unix.SizeofRtAttr; {
			n, kind := int(binary.NativeEndian.Uint16(b)), binary.NativeEndian.Uint16(b[2:])
			if n < unix.SizeofRtAttr || n > len(b) {
				return out, fmt.Errorf("an address attribute has length %d, but only %d bytes remain", n, len(b))
			}
			// IFA_ADDRESS is the remote end of a point-to-point link if there is an IFA_LOCAL.
			if kind == unix.IFA_LOCAL || kind == unix.IFA_ADDRESS && !c.Addr.IsValid() {
				if ip, ok := netip.AddrFromSlice(b[unix.SizeofRtAttr:n]); ok {
					c.Addr = ip
				}
			}
			b = b[min((n+3)&^3, len(b)):] // attributes are aligned to four bytes
		}
		if c.Addr.IsValid() {
			out = append(out, c)
		}
	}
	return out, nil
}
