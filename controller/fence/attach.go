package fence

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/host/tcfilter"
)

// Repair attaches the programs to interfaces on which they are missing, or follow other programs, and verifies that they run
// after any change. The error names missing interfaces, and wraps fs.ErrNotExist.
func (f *Fence) Repair() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed {
		return fs.ErrClosed
	}
	if f.result.Load() == nil { // no interfaces were set
		return nil
	}
	if f.h.Intact(&f.ingress, &f.egress) && f.Err() == nil {
		f.removeStale()
		return nil
	}
	return f.verify()
}

// verify guards the interfaces, and records the result.
func (f *Fence) verify() error {
	err := errors.Join(f.addrErr, f.guardOnly(f.interfaces))
	f.result.Store(&err)
	if err == nil {
		f.removeStale()
	}
	return err
}

// removeStale removes the fence of a killed process from the interfaces that this one does not guard. It waits for [Options.Hold], because
// the addresses of that process may still be there.
func (f *Fence) removeStale() {
	f.groupMu.Lock()
	due := f.hold > 0 && Now() >= f.opened+f.hold
	f.groupMu.Unlock()
	if !due {
		return
	}
	if err := errors.Join(f.ingress.Sweep(f.h), f.egress.Sweep(f.h)); err != nil {
		f.log.Warn("failed to remove the fence of a previous process from interfaces without VIPs", "error", err)
	}
}

// Err returns nil if the last call of Set or Repair has found the fence running on all interfaces, for all addresses.
// It does not block.
func (f *Fence) Err() error {
	if err := f.result.Load(); err != nil {
		return *err
	}
	return errors.New("the fence has not been attached yet")
}

// HushError returns why [Fence.Hush] has no effect on interfaces on which leases are enforced.
func (f *Fence) HushError() (err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, index := range slices.Sorted(maps.Keys(f.half)) {
		err = errors.Join(err, f.half[index])
	}
	return err
}

// guardOnly attaches the programs to the named interfaces, and then removes them from the others.
func (f *Fence) guardOnly(names []string) error {
	var errs []error
	wanted, complete := make(map[int]bool), true
	for _, n := range names {
		l, err := f.link(n)
		if err == nil {
			wanted[l.Attrs().Index] = true
			err = f.attach(l)
		} else if !errors.Is(err, fs.ErrNotExist) {
			complete = false
		}
		errs = append(errs, err)
	}
	for _, l := range f.ingress.Links() {
		if complete && !wanted[l.Attrs().Index] {
			errs = append(errs, f.detach(l))
		}
	}
	if repaired := slices.Concat(f.ingress.Repaired(), f.egress.Repaired()); len(repaired) > 0 {
		slices.Sort(repaired)
		f.log.Warn("another program removed the fence, or attached its own filter before it; restored", "interfaces", slices.Compact(repaired))
	}
	return errors.Join(errs...)
}

// link looks up an interface by name.
func (f *Fence) link(n string) (netlink.Link, error) {
	l, err := f.h.LinkByName(n)
	var none netlink.LinkNotFoundError
	switch {
	case errors.As(err, &none), errors.Is(err, unix.ENODEV):
		return nil, fmt.Errorf("interface %q does not exist%.0w", n, fs.ErrNotExist) // without its text about a file
	case err != nil:
		return nil, fmt.Errorf("failed to look up interface %q: %w", n, err)
	}
	return l, nil
}

// attach attaches the programs to an interface, and replaces the programs of a predecessor.
func (f *Fence) attach(l netlink.Link) error {
	if err := f.ingress.Put(f.h, l, f.arriving); err != nil {
		return err
	}
	index := l.Attrs().Index
	err := f.egress.Put(f.h, l, f.leaving)
	if err == nil || errors.Is(err, unix.ENODEV) {
		delete(f.half, index)
		return err
	}
	if f.half[index] == nil {
		f.log.Warn("leases are enforced, but during a handover this host may reset connections that it does not know yet", "error", err)
	}
	f.half[index] = err
	return nil
}

// detach removes the programs from an interface, and also the discipline if it is ours and empty.
func (f *Fence) detach(l netlink.Link) error {
	delete(f.half, l.Attrs().Index)
	for _, s := range []*tcfilter.Set{&f.egress, &f.ingress} {
		if err := s.Put(f.h, l, nil); err != nil && !errors.Is(err, unix.ENODEV) {
			return err
		}
	}
	return f.h.RemoveDiscipline(l)
}

// Close removes the program from all interfaces: nothing is guarded any longer. If a process dies without
// calling it, the guard stays in place.
func (f *Fence) Close() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed {
		return nil
	}
	defer f.release()
	return f.guardOnly(nil)
}

// Remove removes the filters that the fence of an earlier process has left on the interfaces of the network namespace of the calling
// thread, as they would silence addresses whose deadline no process extends. It only needs CAP_NET_ADMIN. Without such filters it changes
// nothing. Do not call it while a fence is open in the namespace. If log is nil, nothing is logged.
func Remove(log *slog.Logger) error {
	interfaces, err := tcfilter.Remove(tcfilter.FenceIngress, tcfilter.FenceEgress)
	for _, n := range interfaces {
		if log != nil {
			log.Warn("removed the lease fencing of a previous process", "interface", n)
		}
	}
	return err
}
