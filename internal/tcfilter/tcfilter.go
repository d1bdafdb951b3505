// Package tcfilter attaches small BPF programs to interfaces as filters of the traffic classifier, and keeps them attached.
//
// A program and its table are immutable, and the name of a filter contains their hash. A change therefore replaces the filter atomically,
// and a restarted process adopts the filters of its predecessor without touching them.
package tcfilter

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/cilium/ebpf"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/dump"
)

const (
	// priority is the first one, so that no other filter accepts a packet earlier. All programs let later filters run.
	priority    = 1
	callTimeout = 5 * time.Second
)

// Host is a connection to the network namespace in which it was opened, with its interfaces at that time.
type Host struct {
	*netlink.Handle
	Links []netlink.Link
}

// Open lists the interfaces. Call Close when done.
func Open() (*Host, error) {
	h, err := netlink.NewHandle(unix.NETLINK_ROUTE)
	if err != nil {
		return nil, fmt.Errorf("failed to open an rtnetlink socket: %w", err)
	}
	host := &Host{Handle: h}
	if err = h.SetSocketTimeout(callTimeout); err == nil {
		host.Links, err = dump.All(h.LinkList)
	}
	if err != nil {
		h.Close()
		return nil, fmt.Errorf("failed to list the interfaces: %w", err)
	}
	return host, nil
}

// Uplinks returns the interfaces through which clients may be reached: those with a global address, hardware, and bonds. Ports of bridges
// and bonds are omitted, as is loopback.
func (h *Host) Uplinks() ([]netlink.Link, error) {
	addrs, err := dump.All(func() ([]netlink.Addr, error) { return h.AddrList(nil, netlink.FAMILY_ALL) })
	if err != nil {
		return nil, fmt.Errorf("failed to list the addresses: %w", err)
	}
	return slices.DeleteFunc(slices.Clone(h.Links), func(l netlink.Link) bool {
		a := l.Attrs()
		addressed := slices.ContainsFunc(addrs, func(x netlink.Addr) bool { return x.LinkIndex == a.Index && x.IP.IsGlobalUnicast() })
		unnumbered := a.MasterIndex == 0 && (l.Type() == "device" || l.Type() == "bond")
		return a.RawFlags&unix.IFF_LOOPBACK != 0 || l.Type() == "dummy" || !addressed && !unnumbered
	}), nil
}

// Set is the filters of one purpose on all interfaces. It is not safe for concurrent use.
type Set struct {
	Name   string // at most 15 characters
	Handle uint32 // identifies the filters among others with the same priority
	Egress bool

	attached map[int]string // names of the filters by interface index; nil before the first call of Apply
}

// Idle reports whether no interface has a filter of the set, not even of a predecessor.
func (s *Set) Idle() bool { return s.attached != nil && len(s.attached) == 0 }

// Apply attaches the programs in want, by interface index, and removes the filters of the set from other interfaces. It returns the
// interfaces from which another program had removed the filter, and the errors by interface index.
func (s *Set) Apply(h *Host, want map[int]*Program) (repaired []string, failed map[int]error) {
	before := s.attached
	s.attached, failed = make(map[int]string), make(map[int]error)
	for _, l := range h.Links {
		index, name := l.Attrs().Index, ""
		p := want[index]
		if _, had := before[index]; p == nil && !had && before != nil {
			continue
		}
		if p != nil {
			name = s.Name + "_" + p.hash()
		}
		changed, err := s.put(h, l, name, p)
		switch {
		case errors.Is(err, unix.ENODEV): // removed meanwhile
		case err != nil:
			s.attached[index], failed[index] = "", fmt.Errorf("interface %s: %w", l.Attrs().Name, err)
		case p != nil:
			s.attached[index] = name
			if changed && before[index] == name {
				repaired = append(repaired, l.Attrs().Name)
			}
		}
	}
	return repaired, failed
}

// put makes p the filter of an interface; nil removes it. An empty clsact discipline stays, as other programs may rely on it.
func (s *Set) put(h *Host, l netlink.Link, name string, p *Program) (changed bool, err error) {
	filter := &netlink.BpfFilter{Name: name, DirectAction: true, FilterAttrs: netlink.FilterAttrs{
		LinkIndex: l.Attrs().Index, Parent: netlink.HANDLE_MIN_INGRESS, Handle: s.Handle, Priority: priority, Protocol: unix.ETH_P_ALL}}
	if s.Egress {
		filter.Parent = netlink.HANDLE_MIN_EGRESS
	}
	list, err := dump.All(func() ([]netlink.Filter, error) { return h.FilterList(l, filter.Parent) })
	if err != nil {
		return false, fmt.Errorf("failed to list the filters: %w", err)
	}
	for _, f := range list {
		b, ok := f.(*netlink.BpfFilter)
		switch {
		case !ok || b.Handle != s.Handle || !strings.HasPrefix(b.Name, s.Name):
		case p == nil:
			return true, h.FilterDel(b)
		case b.Name == name:
			return false, nil
		}
	}
	if p == nil {
		return false, nil
	}
	// At a later priority, the program would not see the packets that such a filter accepts.
	for _, f := range list {
		if a := f.Attrs(); a.Priority == priority && (f.Type() != "bpf" || a.Protocol != unix.ETH_P_ALL) {
			return false, fmt.Errorf("a tc filter of type %s occupies priority %d: give it a higher number", f.Type(), priority)
		}
	}
	if err := s.addDiscipline(h, l); err != nil {
		return false, err
	}
	err = p.load(s.Name, func(prog *ebpf.Program) error {
		filter.Fd = prog.FD()
		return h.FilterReplace(filter)
	})
	if err != nil {
		return false, fmt.Errorf("failed to attach a BPF filter (requires the module cls_bpf, CAP_BPF and CAP_NET_ADMIN): %w", err)
	}
	return true, nil
}

// addDiscipline adds clsact to an interface, unless it has a discipline with the hook of the set.
func (s *Set) addDiscipline(h *Host, l netlink.Link) error {
	err := h.QdiscAdd(&netlink.Clsact{QdiscAttrs: netlink.QdiscAttrs{
		LinkIndex: l.Attrs().Index, Handle: netlink.MakeHandle(0xffff, 0), Parent: netlink.HANDLE_CLSACT}})
	if err != nil && !errors.Is(err, unix.EEXIST) {
		return fmt.Errorf("failed to add the queueing discipline clsact (module sch_ingress): %w", err)
	}
	if err == nil || !s.Egress {
		return nil
	}
	list, err := h.QdiscList(l)
	if slices.ContainsFunc(list, func(q netlink.Qdisc) bool { return q.Type() == "ingress" }) {
		return errors.New("the queueing discipline ingress cannot filter outgoing packets: replace it with clsact")
	}
	return err
}
