package tcfilter

import (
	"fmt"
	"slices"
	"strings"

	"github.com/cilium/ebpf"
	"github.com/vishvananda/netlink"
)

// early lists the ingress filters that run before Drover's others, in their order. The watcher of handshakes must see the packets that
// later ones take. A refused client must reach none that forwards. A spliced packet must not take the shortcut to its distributor, which
// would send it back. The shortcut's packets need none of the remaining filters.
var early = [][]Filter{{Handshakes}, {Clients}, {ForwardIngress, TranslateIngress}, {ShortcutIngress}}

// rank returns the index in early for the name of a program, or its length.
func rank(name string) int {
	for i, filters := range early {
		if slices.ContainsFunc(filters, func(f Filter) bool { return strings.HasPrefix(name, f.Name) }) {
			return i
		}
	}
	return len(early)
}

// program is one of Drover's programs on a hook.
type program struct {
	id   ebpf.ProgramID
	name string
}

// leadingTCX returns Drover's tcx programs up to the first one of another application.
func (k *hook) leadingTCX() (list []program) {
	for _, id := range k.tcx.programs {
		name := k.nameOf(id)
		if !strings.HasPrefix(name, namePrefix) {
			break
		}
		list = append(list, program{id, name})
	}
	return list
}

// leadingTC is like leadingTCX, for tc filters.
func (k *hook) leadingTC() (list []program) {
	for _, f := range k.filters {
		b, ok := f.(*netlink.BpfFilter)
		if !ok || !strings.HasPrefix(b.Name, namePrefix) {
			break
		}
		list = append(list, program{ebpf.ProgramID(b.Id), b.Name})
	}
	return list
}

// position returns the index at which a new instance belongs in a list: after the last program of a lower rank.
func (k *hook) position(list []program) int {
	for i, p := range slices.Backward(list) {
		if !k.Egress && rank(p.name) < rank(k.Name) {
			return i + 1
		}
	}
	return 0
}

// anchor returns the tcx program after which a new instance belongs; 0 for the front.
func (k *hook) anchor() ebpf.ProgramID {
	list := k.leadingTCX()
	if at := k.position(list); at > 0 {
		return list[at-1].id
	}
	return 0
}

// checkRank returns an error if an instance must move among Drover's programs. Filters only move past those that never move past them, so
// processes do not compete, whatever their versions.
func (k *hook) checkRank(id ebpf.ProgramID) error {
	switch k.Filter {
	case ShortcutIngress:
		return k.checkShortcut(id)
	case Clients:
		return k.checkForwarders(id)
	case ForwardIngress, TranslateIngress: // a new tc filter is always the first, so the shortcut cannot follow these by itself
		list := k.leadingTC()
		own := slices.IndexFunc(list, func(p program) bool { return p.id == id })
		if slices.ContainsFunc(list[:max(own, 0)], func(p program) bool { return p.name == ShortcutIngress.Name }) {
			return fmt.Errorf("the filter %s runs before it", ShortcutIngress.Name)
		}
	}
	return nil
}

// checkForwarders returns an error if a filter that forwards packets runs before an instance.
func (k *hook) checkForwarders(id ebpf.ProgramID) error {
	list := k.leadingTCX()
	if !slices.Contains(k.tcx.programs, id) {
		list = k.leadingTC()
	}
	for _, p := range list[:max(slices.IndexFunc(list, func(p program) bool { return p.id == id }), 0)] {
		if r := rank(p.name); r > rank(k.Name) && r < len(early) {
			return fmt.Errorf("the filter %s runs before it", p.name)
		}
	}
	return nil
}

func (k *hook) checkShortcut(id ebpf.ProgramID) error {
	inTCX, list := slices.Contains(k.tcx.programs, id), k.leadingTCX()
	if !inTCX {
		list = append(list, k.leadingTC()...)
	}
	own, at := slices.IndexFunc(list, func(p program) bool { return p.id == id }), k.position(list)
	switch {
	case own < 0, !inTCX && at > 0: // a tc filter can only move to the front
		return nil
	case own < at:
		return fmt.Errorf("the filter %s runs after it", list[at-1].name)
	}
	for _, p := range list[at:own] {
		if rank(p.name) > rank(k.Name) {
			return fmt.Errorf("the filter %s runs before it", p.name)
		}
	}
	return nil
}
