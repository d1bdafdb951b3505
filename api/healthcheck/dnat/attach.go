package dnat

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/host/hostaddr"
	"github.com/drover-lb/drover/internal/host/tcfilter"
)

// attachTowards installs the filters on the interface towards a real server, unless they run there.
func (n *NAT) attachTowards(server netip.Addr) error {
	n.attachMu.Lock()
	defer n.attachMu.Unlock()
	hop, err := hostaddr.NextHop(n.h.Handle, server, netip.Addr{})
	if err != nil {
		return fmt.Errorf("failed to look up the route to %s: %w", server, err)
	}
	if hop.Type == unix.RTN_LOCAL {
		return fmt.Errorf("%w: %s is this host", ErrNot, server)
	}
	index := hop.Link
	if n.links[index] {
		return nil
	}
	l, err := n.h.LinkByIndex(index)
	if err != nil {
		return fmt.Errorf("%w: failed to look up interface %d: %w", ErrNot, index, err)
	}
	if t := l.Attrs().EncapType; t != "ether" {
		return fmt.Errorf("%w: interface %q is not Ethernet but %s", ErrNot, l.Attrs().Name, t)
	}
	if err := n.attach(l); errors.Is(err, unix.EAGAIN) {
		return err
	} else if err != nil {
		return fmt.Errorf("%w: %w", ErrNot, err)
	}
	n.attachToUplinks()
	return nil
}

// attach installs the programs on an interface, and replaces any of an earlier process.
func (n *NAT) attach(l netlink.Link) error {
	known := n.has(l)
	if err := errors.Join(n.ingress.Put(n.h, l, n.arriving), n.egress.Put(n.h, l, n.leaving)); err != nil {
		return err
	}
	n.links[l.Attrs().Index] = true
	if !known {
		n.log.Info("checks of VIPs use this interface", "interface", l.Attrs().Name, "filter", n.ingress.Name)
	}
	return nil
}

func (n *NAT) has(l netlink.Link) bool {
	return slices.ContainsFunc(n.ingress.Links(), func(x netlink.Link) bool { return x.Attrs().Index == l.Attrs().Index })
}

// attachToUplinks installs the filters on the further interfaces on which replies may arrive. Repair reports failures.
func (n *NAT) attachToUplinks() {
	n.sinceListed = 0
	if n.h.RefreshIfChanged() != nil {
		return
	}
	uplinks, _ := n.h.Uplinks()
	for _, l := range uplinks {
		if l.Attrs().EncapType == "ether" && !n.has(l) {
			_ = n.attach(l)
		}
	}
}

// listEvery is the number of calls of Repair after which it searches for new uplinks. Listing the interfaces is slow on hosts with
// many containers.
const listEvery = 5

// Repair restores filters that another program has removed or displaced, and verifies that they run after any change. It returns why
// filters do not run.
func (n *NAT) Repair() error {
	err := n.repair()
	n.mu.Lock()
	defer n.mu.Unlock()
	if text := fmt.Sprint(err); text != n.failure { // the next probes find out whether they must use IPVS
		n.failure = text
		clear(n.routes)
	}
	return err
}

func (n *NAT) repair() error {
	n.attachMu.Lock()
	defer n.attachMu.Unlock()
	if n.h == nil || len(n.ingress.Links()) == 0 {
		return nil
	}
	n.sinceListed++
	if n.sinceListed >= listEvery {
		n.attachToUplinks()
	}
	if n.h.Intact(&n.ingress, &n.egress) {
		return nil
	}
	err := errors.Join(n.ingress.Repair(n.h), n.egress.Repair(n.h))
	if err != nil {
		clear(n.links)
	}
	if repaired := slices.Concat(n.ingress.Repaired(), n.egress.Repaired()); len(repaired) > 0 {
		slices.Sort(repaired)
		n.log.Warn("another program removed the filter of the checks, or attached its own before it; restored",
			"interfaces", slices.Compact(repaired))
	}
	return err
}

// detach removes the filters from all interfaces, and the disciplines that this package has added if they have no other filters.
func (n *NAT) detach() error {
	if err := n.h.Refresh(); err != nil {
		return err
	}
	var errs []error
	for _, s := range []*tcfilter.Set{&n.egress, &n.ingress} {
		_, failed := s.Apply(n.h, nil)
		for _, err := range failed {
			errs = append(errs, err)
		}
	}
	for _, l := range n.h.Links {
		errs = append(errs, n.h.RemoveDiscipline(l))
	}
	return errors.Join(errs...)
}
