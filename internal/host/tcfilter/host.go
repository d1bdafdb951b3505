package tcfilter

import (
	"errors"
	"fmt"
	"runtime"
	"slices"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/host/dump"
	"github.com/drover-lb/drover/internal/host/hostaddr"
	"github.com/drover-lb/drover/internal/host/linkwatch"
)

const callTimeout = 5 * time.Second // the kernel may need to load a module

// Host is a connection to the network namespace in which it was opened. It is not safe for concurrent use.
type Host struct {
	*netlink.Handle
	Links []netlink.Link // at the last call of Refresh

	list func() ([]netlink.Link, error)
	ns   netns.NsHandle // not open without /proc
	made map[int]bool   // interfaces to which this Host has added clsact

	changes *dump.Generation // of interfaces and tc filters
	listed  uint64           // the generation of Links; 0 if unknown
}

// Connect returns a Host without its list of interfaces. Call Close when done.
func Connect() (*Host, error) {
	h, err := netlink.NewHandle(unix.NETLINK_ROUTE)
	if err != nil {
		return nil, fmt.Errorf("failed to open an rtnetlink socket: %w", err)
	}
	if err := h.SetSocketTimeout(callTimeout); err != nil {
		h.Close()
		return nil, fmt.Errorf("failed to set the timeout of the rtnetlink socket: %w", err)
	}
	ns, _ := netns.GetFromPath(threadNamespace)
	return &Host{Handle: h, list: linkwatch.NewLister(h).List, ns: ns, made: make(map[int]bool),
		changes: dump.NewGeneration(unix.RTNLGRP_LINK, unix.RTNLGRP_TC)}, nil
}

// Open is like Connect, and lists the interfaces.
func Open() (*Host, error) {
	h, err := Connect()
	if err != nil {
		return nil, err
	}
	if err := h.Refresh(); err != nil {
		h.Close()
		return nil, err
	}
	return h, nil
}

// Refresh lists the interfaces.
func (h *Host) Refresh() (err error) {
	h.listed = 0
	h.Links, err = h.list()
	if err != nil {
		return fmt.Errorf("failed to list the interfaces: %w", err)
	}
	return nil
}

// Close closes the connection.
func (h *Host) Close() {
	h.Handle.Close()
	h.changes.Close()
	_ = h.ns.Close()
}

const threadNamespace = "/proc/thread-self/ns/net"

// enter calls f in the namespace of h, because bpf(2) looks up interfaces in the namespace of the calling thread. Changing it needs
// CAP_SYS_ADMIN, but only in a process with several namespaces.
func (h *Host) enter(f func() error) error {
	var own, current unix.Stat_t
	if unix.Fstat(int(h.ns), &own) != nil || unix.Stat(threadNamespace, &current) != nil || own.Ino == current.Ino {
		return f()
	}
	result := make(chan error, 1)
	go func() {
		runtime.LockOSThread() // and never unlocked: the thread ends with the goroutine
		err := netns.Set(h.ns)
		if err == nil {
			err = f()
		}
		result <- err
	}()
	return <-result
}

// Uplinks returns the interfaces through which clients may be reached: those with a global address, hardware, and bonds. Ports of bridges
// and bonds are omitted, as is loopback.
func (h *Host) Uplinks() ([]netlink.Link, error) {
	addrs, err := hostaddr.Details(h.Handle)
	if err != nil {
		return nil, fmt.Errorf("failed to list the addresses: %w", err)
	}
	addressed := make(map[int]bool)
	for i := range addrs {
		if addrs[i].IP.IsGlobalUnicast() {
			addressed[addrs[i].LinkIndex] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(h.Links), func(l netlink.Link) bool {
		a := l.Attrs()
		unnumbered := a.MasterIndex == 0 && (l.Type() == "device" || l.Type() == "bond")
		return a.RawFlags&unix.IFF_LOOPBACK != 0 || l.Type() == "dummy" || !addressed[a.Index] && !unnumbered
	}), nil
}

// UplinksAnd is like Uplinks, and also returns the interfaces whose names satisfy more.
func (h *Host) UplinksAnd(more func(name string) bool) ([]netlink.Link, error) {
	uplinks, err := h.Uplinks()
	return slices.DeleteFunc(slices.Clone(h.Links), func(l netlink.Link) bool {
		return !slices.Contains(uplinks, l) && !more(l.Attrs().Name)
	}), err
}

func clsact(l netlink.Link) *netlink.Clsact {
	return &netlink.Clsact{QdiscAttrs: netlink.QdiscAttrs{
		LinkIndex: l.Attrs().Index, Handle: netlink.MakeHandle(0xffff, 0), Parent: netlink.HANDLE_CLSACT}}
}

// addDiscipline adds clsact to an interface, unless it has that or ingress.
func (h *Host) addDiscipline(l netlink.Link) error {
	switch err := h.QdiscAdd(clsact(l)); {
	case err == nil:
		h.made[l.Attrs().Index] = true
	case !errors.Is(err, unix.EEXIST):
		return Explain("the queueing discipline clsact (module sch_ingress)", err)
	}
	return nil
}

// RemoveDiscipline removes clsact from an interface if h has added it, and it has no filters.
func (h *Host) RemoveDiscipline(l netlink.Link) error {
	if !h.made[l.Attrs().Index] {
		return nil
	}
	delete(h.made, l.Attrs().Index)
	for _, parent := range []uint32{netlink.HANDLE_MIN_INGRESS, netlink.HANDLE_MIN_EGRESS} {
		if list, err := h.FilterList(l, parent); err != nil || len(list) > 0 {
			return nil // another program may use it
		}
	}
	err := h.QdiscDel(clsact(l))
	if err != nil && !errors.Is(err, unix.ENOENT) && !errors.Is(err, unix.EINVAL) && !errors.Is(err, unix.ENODEV) {
		return fmt.Errorf("failed to remove the queueing discipline clsact from interface %s: %w", l.Attrs().Name, err)
	}
	return nil
}
