package shortcut

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/host/linkwatch"
	"github.com/drover-lb/drover/internal/host/tcfilter"
)

// filters keeps the programs on the interfaces.
type filters struct {
	programs
	host            *tcfilter.Host
	ingress, egress tcfilter.Set
	failed          map[int]error  // the result of the last call of apply
	shared          map[int]bool   // the interfaces without the ingress program, because another one must see each packet
	revisions       map[int]uint64 // of the tcx programs on each attached interface, when shared was derived
}

// programs share one table of slots.
type programs struct{ arriving, leaving *tcfilter.Program }

func newPrograms(t *tables) programs {
	return programs{tcfilter.NewPrivilegedProgram(t.ingress), tcfilter.NewPrivilegedProgram(t.egress)}
}

func newFilters(h *tcfilter.Host, t *tables) *filters {
	return &filters{host: h, programs: newPrograms(t),
		ingress: tcfilter.Set{Filter: tcfilter.ShortcutIngress}, egress: tcfilter.Set{Filter: tcfilter.ShortcutEgress}}
}

// attachment describes the interfaces that can have clients or real servers.
type attachment struct {
	attached  map[int]netlink.Link // by index
	tunnels   map[int]string       // by index: the obstacle of each interface that is a tunnel, or above one
	obstacles []string             // why the packets of VIPs take the usual path on some interfaces
}

// attach attaches the programs to the Ethernet interfaces of VIPs, and to all others that can have clients or real servers. It omits
// tunnels: a merged packet can leave them with the offset of the outer transport header, which the programs can neither detect nor correct.
func (f *filters) attach(file *spec.File) (attachment, error) {
	if err := f.host.Refresh(); err != nil {
		return attachment{}, err
	}
	uplinks, err := f.host.Uplinks()
	if err != nil {
		return attachment{}, err
	}
	named, layers := vipInterfaces(file), linkwatch.LayersOf(f.host.Links)
	out := attachment{attached: make(map[int]netlink.Link), tunnels: make(map[int]string)}
	for _, l := range f.host.Links {
		a := l.Attrs()
		if !named[a.Name] && !slices.Contains(uplinks, l) {
			continue
		}
		why := tunnelObstacle(layers.Stack(l))
		switch {
		case a.EncapType != "ether":
			why = fmt.Sprintf("interface %s is not Ethernet", a.Name)
		case why != "":
			out.tunnels[a.Index] = why
		default:
			out.attached[a.Index] = l
		}
		if why != "" && named[a.Name] {
			out.obstacles = append(out.obstacles, why)
		}
	}
	shared, err := f.findShared(out.attached, file)
	if err != nil {
		return attachment{}, err
	}
	for _, index := range slices.Sorted(maps.Keys(shared)) {
		if name := out.attached[index].Attrs().Name; named[name] {
			out.obstacles = append(out.obstacles, fmt.Sprintf("interface %s has %s, which must see each packet", name, shared[index]))
		}
	}
	failed := f.apply(out.attached)
	for _, index := range slices.Sorted(maps.Keys(failed)) {
		out.obstacles = append(out.obstacles, failed[index].Error())
	}
	return out, nil
}

// findShared describes the ingress filters of other applications on links, by index. Packets on the shortcut would skip them.
func (f *filters) findShared(links map[int]netlink.Link, file *spec.File) (map[int]string, error) {
	foreign := make(map[int]string)
	f.shared, f.revisions = make(map[int]bool), make(map[int]uint64)
	for index, l := range links {
		ingress, err := f.host.Ingress(l)
		if err != nil && !errors.Is(err, unix.ENODEV) {
			return nil, fmt.Errorf("interface %s: %w", l.Attrs().Name, err)
		}
		f.revisions[index] = ingress.Revision
		if ingress.Foreign != "" && !file.Director.ShortcutAlways {
			f.shared[index], foreign[index] = true, ingress.Foreign
		}
	}
	return foreign, nil
}

// changedTCX reports whether the tcx programs of an interface have changed since findShared.
func (f *filters) changedTCX() bool {
	for index, revision := range f.revisions {
		if f.host.IngressRevision(index) != revision {
			return true
		}
	}
	return false
}

// tunnelObstacle describes the tunnel in the stack of an interface; "" if there is none.
func tunnelObstacle(stack []netlink.Link) string {
	switch i := slices.IndexFunc(stack, linkwatch.IsEthernetTunnel); {
	case i < 0:
		return ""
	case i == 0:
		return fmt.Sprintf("interface %s is a tunnel", stack[0].Attrs().Name)
	default:
		return fmt.Sprintf("interface %s receives packets from the tunnel %s", stack[0].Attrs().Name, stack[i].Attrs().Name)
	}
}

// apply makes links the only interfaces with the programs, and returns an error for each index where that has failed.
func (f *filters) apply(links map[int]netlink.Link) map[int]error {
	arriving, leaving := make(map[int]*tcfilter.Program), make(map[int]*tcfilter.Program)
	for index := range links {
		leaving[index] = f.leaving
		if !f.shared[index] {
			arriving[index] = f.arriving
		}
	}
	_, failed := f.egress.Apply(f.host, leaving)
	_, failedIngress := f.ingress.Apply(f.host, arriving)
	maps.Copy(failed, failedIngress)
	f.failed = failed
	return failed
}

// replace attaches the programs of another table to links. If that fails on an interface where the current ones run, it restores these on
// all. It suspends the shortcut while the ingress programs differ, because each table then misses the packets of some interfaces.
func (f *filters) replace(next programs, links map[int]netlink.Link, suspend func(bool)) error {
	if err := errors.Join(next.arriving.Check(), next.leaving.Check(), f.host.Refresh()); err != nil {
		return err
	}
	current, failedBefore := f.programs, f.failed
	change := func(to programs) error {
		f.programs = to
		for index, err := range f.apply(links) {
			if failedBefore[index] == nil {
				f.programs = current
				f.apply(links)
				return err
			}
		}
		return nil
	}
	if err := change(programs{current.arriving, next.leaving}); err != nil {
		return err
	}
	suspend(true)
	defer suspend(false)
	return change(next)
}

// detach removes the programs from all interfaces.
func (f *filters) detach() error {
	attached := f.egress.Links()
	errs := append(slices.Collect(maps.Values(f.apply(nil))), f.host.Refresh())
	for _, l := range attached {
		errs = append(errs, f.host.RemoveDiscipline(l))
	}
	return errors.Join(errs...)
}

// close leaves the programs where they are.
func (f *filters) close() {
	f.ingress.Close()
	f.egress.Close()
	f.host.Close()
}

// vipInterfaces returns the names of the interfaces on which packets for the VIPs of a file arrive.
func vipInterfaces(f *spec.File) map[string]bool {
	names := make(map[string]bool)
	for i := range f.Spec.VIPs {
		names[cmp.Or(f.Spec.VIPs[i].Interface, f.Director.Interface)] = true
	}
	if names[spec.Loopback] {
		names[f.Director.Interface] = true
	}
	delete(names, spec.Loopback)
	return names
}
