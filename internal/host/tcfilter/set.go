package tcfilter

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"

	"github.com/cilium/ebpf"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// Set keeps a filter running on interfaces. It is not safe for concurrent use.
type Set struct {
	Filter

	attached map[int]*attachment // by interface index
	swept    bool                // Apply or Sweep has removed the filters of a predecessor
	repaired []string
}

// attachment is the filter on one interface.
type attachment struct {
	link     netlink.Link
	want     *Program  // nil if the filter could not be removed
	instance *Instance // nil before the first success
	verified string    // state of the hook when the instance last received a probe
	err      error

	// The state at which the instance was last found to run; see [Host.Intact].
	generation uint64 // 0 if unknown
	tcx        tcx
}

func (a *attachment) id() ebpf.ProgramID {
	if a.instance == nil {
		return 0
	}
	return a.instance.id
}

// Idle reports whether no interface has a filter of the set, not even of a predecessor.
func (s *Set) Idle() bool { return s.swept && len(s.attached) == 0 }

// Put makes p the filter of an interface, and verifies that it runs; nil removes the filter. On an interface that is down, a later call
// verifies it. If the interface has disappeared, Put forgets it, and the error wraps ENODEV.
func (s *Set) Put(h *Host, l netlink.Link, p *Program) error {
	index := l.Attrs().Index
	a := s.attached[index]
	if a == nil {
		a = &attachment{}
	}
	a.link, a.want, a.err = l, p, nil
	a.generation = 0
	err := s.reconcile(h, a)
	switch {
	case err == nil:
	case p == nil:
		a.err = fmt.Errorf("failed to remove the filter %s from interface %s: %w", s.Name, l.Attrs().Name, err)
	default:
		a.err = fmt.Errorf("the filter %s does not run on interface %s: %w", s.Name, l.Attrs().Name, err)
	}
	if p == nil && err == nil || errors.Is(err, unix.ENODEV) {
		s.forget(index)
		return a.err
	}
	if s.attached == nil {
		s.attached = make(map[int]*attachment)
	}
	s.attached[index] = a
	return a.err
}

func (s *Set) reconcile(h *Host, a *attachment) error {
	k, err := s.hook(h, a.link)
	if err != nil {
		return err
	}
	if a.want == nil {
		_, err := k.prune(0, a.id())
		return err
	}
	former := a.id()
	if a.instance == nil || !a.instance.source.equals(a.want) || k.checkOrder(former) != nil {
		if err := s.replace(k, a); err != nil {
			return err
		}
	}
	if k.state() == a.verified {
		a.generation, a.tcx = h.changes.Last(), k.tcx
		return nil
	}
	if removed, err := k.prune(a.id(), former); err != nil {
		return err
	} else if removed {
		if err := k.read(); err != nil {
			return err
		}
	}
	if err := k.checkOrder(a.id()); err != nil {
		return err
	}
	if a.link.Attrs().Flags&net.FlagUp == 0 {
		return nil
	}
	if err := a.instance.verify(h, a.link, s.Egress); err != nil {
		return err
	}
	a.verified = k.state()
	return nil
}

// replace attaches a new instance: tcx can neither move a program nor attach it twice.
func (s *Set) replace(k *hook, a *attachment) error {
	if !k.hasTCX { // avoids loading a program at every attempt
		if err := k.checkRoomInTC(); err != nil {
			return err
		}
	}
	in, err := a.want.Load(s.Name, a.link.Attrs().EncapType == "ether")
	if err != nil {
		return err
	}
	if err := k.attach(in, s.Name+a.want.version); err != nil {
		in.Close()
		return err
	}
	if a.instance != nil {
		a.instance.Close()
		if name := a.link.Attrs().Name; a.instance.source.equals(a.want) && !slices.Contains(s.repaired, name) {
			s.repaired = append(s.repaired, name)
		}
	}
	a.instance, a.verified = in, ""
	return k.read()
}

func (s *Set) forget(index int) {
	if a := s.attached[index]; a != nil && a.instance != nil {
		a.instance.Close()
	}
	delete(s.attached, index)
}

// Apply attaches the programs in want, by interface index, and removes the filters of the set from the other interfaces of h. It returns
// the result of [Set.Repaired], and the errors by interface index.
func (s *Set) Apply(h *Host, want map[int]*Program) (repaired []string, failed map[int]error) {
	failed = make(map[int]error)
	gone := maps.Clone(s.attached)
	for _, l := range h.Links {
		index := l.Attrs().Index
		delete(gone, index)
		if want[index] == nil && s.attached[index] == nil && s.swept {
			continue
		}
		if err := s.Put(h, l, want[index]); err != nil && !errors.Is(err, unix.ENODEV) {
			failed[index] = err
		}
	}
	for index := range gone {
		s.forget(index)
	}
	s.swept = true
	return s.Repaired(), failed
}

// Sweep removes the filters of a predecessor from the interfaces that are not in the set. Only the first call has an effect.
func (s *Set) Sweep(h *Host) error {
	if s.swept {
		return nil
	}
	s.swept = true
	errs := []error{h.Refresh()}
	for _, l := range h.Links {
		if s.attached[l.Attrs().Index] != nil {
			continue
		}
		if err := s.reconcile(h, &attachment{link: l}); err != nil && !errors.Is(err, unix.ENODEV) {
			errs = append(errs, fmt.Errorf("interface %s: %w", l.Attrs().Name, err))
		}
	}
	return errors.Join(errs...)
}

// Links returns the interfaces of the set, sorted by index.
func (s *Set) Links() (out []netlink.Link) {
	for _, index := range slices.Sorted(maps.Keys(s.attached)) {
		out = append(out, s.attached[index].link)
	}
	return out
}

// Repair repeats the last Put for each interface that still exists, and returns [Set.Err].
func (s *Set) Repair(h *Host) error {
	for index, a := range maps.Clone(s.attached) {
		l, err := h.LinkByIndex(index)
		if _, gone := errors.AsType[netlink.LinkNotFoundError](err); gone {
			s.forget(index)
			continue
		}
		if err != nil {
			l = a.link
		}
		_ = s.Put(h, l, a.want) // recorded in a
	}
	return s.Err()
}

// Err returns the errors of the last Put for each interface.
func (s *Set) Err() (err error) {
	for _, index := range slices.Sorted(maps.Keys(s.attached)) {
		err = errors.Join(err, s.attached[index].err)
	}
	return err
}

// Repaired returns the interfaces on which another program had removed the filter or attached its own before it, since the last call.
func (s *Set) Repaired() (interfaces []string) {
	interfaces, s.repaired = s.repaired, nil
	return interfaces
}

// Close forgets all interfaces, like the end of the process. The filters keep running.
func (s *Set) Close() {
	for index := range s.attached {
		s.forget(index)
	}
	s.swept = false
}
