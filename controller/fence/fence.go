package fence

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"math"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"
	"github.com/cilium/ebpf/rlimit"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/dump"
)

// Limits of a fence.
const (
	MaxAddresses = 65536
	MaxGroups    = 1024
)

const (
	name = "drover_fence" // name of the filter
	// priority and handle identify our filters, also for a successor. The first priority is used so that no other filter accepts a packet earlier.
	priority = 1
	handle   = 0xd0fe

	// callTimeout limits the wait for a reply from rtnetlink.
	callTimeout = time.Second
)

// forever is a deadline that never passes.
const forever = math.MaxUint64

// groupState contains the times that the program compares with the clock, in nanoseconds. The zero value is silent forever.
type groupState struct {
	Deadline uint64 // until then, all packets pass
	Lapse    uint64 // from then on, all packets pass again; 0: never
	Hush     uint64 // until then, the host's own resets are suppressed
	Relay    uint64 // until then, packets pass, but requests for the address do not
}

// running reports whether a lease or a relay lets packets pass at now. A lifted group has neither.
func (st *groupState) running(now uint64) bool {
	return st.Deadline != forever && max(st.Deadline, st.Relay) >= now
}

// Options configures a Fence; the zero value is useful.
type Options struct {
	// Hold is how long the fence drops packets for a group after its deadline; 0 is forever. [Fence.SetHold] extends it.
	// It must be at least the lifetime of the group's addresses. Once they have expired, the packets are for a real server on this host.
	Hold time.Duration
	// Relay is how long after its deadline packets for a group are still accepted, although ARP and neighbour solicitations are
	// not answered: the time in which no other host has its addresses, as long as clocks are right. Less than Hold.
	Relay time.Duration
	Log   *slog.Logger // nil: no logging
}

// Fence guards addresses in the network namespace in which it was opened. Its methods may be called from any goroutine; Extend, Drop and Lift do not
// wait for the others.
type Fence struct {
	log   *slog.Logger
	clock Clock

	addrMap, addr4Map, groupMap, countMap *ebpf.Map
	sides                                 []side // for links with an Ethernet header
	others                                []side // for other links

	mu         sync.Mutex // guards the fields below, and attaching
	h          *netlink.Handle
	interfaces []string
	addrs      map[netip.Addr]uint32 // index of the group of each address
	made       map[int]bool          // interfaces for which we created clsact
	half       map[int]bool          // interfaces with the ingress discipline of another program, on which outgoing packets are not checked
	closed     bool

	groupMu sync.Mutex // guards the fields below and writes to groupMap; held briefly
	groups  map[string]uint32
	hushed  map[string]uint64 // groupState.Hush
	free    []uint32          // indices that are no longer used
	hold    time.Duration     // 0: forever
	relay   time.Duration
}

// side is a direction of packets with its program. Incoming packets are the first side.
type side struct {
	parent uint32 // side is a direction of packets with its program. Incoming packets are the first side.
	prog   *ebpf.Program
	id     int // number of the program
}

// Clock identifies the clock of the deadlines.
type Clock int

const (
	Boottime  Clock = iota // CLOCK_BOOTTIME
	Monotonic              // CLOCK_MONOTONIC, which stops while the machine is suspended
)

// String returns the name of the clock in clock_gettime(2).
func (c Clock) String() string {
	if c == Monotonic {
		return "CLOCK_MONOTONIC"
	}
	return "CLOCK_BOOTTIME"
}

func (c Clock) id() int32 {
	if c == Monotonic {
		return unix.CLOCK_MONOTONIC
	}
	return unix.CLOCK_BOOTTIME
}

func (c Clock) now() time.Duration {
	var ts unix.Timespec
	if err := unix.ClockGettime(c.id(), &ts); err != nil {
		panic("fence: no clock: " + err.Error()) // both exist since Linux 2.6.39
	}
	return time.Duration(ts.Nano())
}

// Now reads the clock that [Fence.Extend] uses.
func Now() time.Duration { return Boottime.now() }

// Open loads the program and briefly attaches it to the loopback interface, to check whether the kernel supports that. The error names the missing part.
// It needs root, or CAP_BPF and CAP_NET_ADMIN.
func Open(opts Options) (*Fence, error) {
	if opts.Hold < 0 {
		return nil, fmt.Errorf("hold (%s) must not be negative", opts.Hold)
	}
	if opts.Relay < 0 || opts.Hold > 0 && opts.Relay >= opts.Hold {
		return nil, fmt.Errorf("relay (%s) must be between 0 and hold (%s)", opts.Relay, opts.Hold)
	}
	f := &Fence{
		log: opts.Log, hold: opts.Hold, relay: opts.Relay,
		addrs: make(map[netip.Addr]uint32), made: make(map[int]bool), half: make(map[int]bool), groups: make(map[string]uint32), hushed: make(map[string]uint64),
	}
	if f.log == nil {
		f.log = slog.New(slog.DiscardHandler)
	}
	if err := f.open(); err != nil {
		f.release()
		return nil, err
	}
	return f, nil
}

func (f *Fence) open() (err error) {
	_ = rlimit.RemoveMemlock() // Linux before 5.11 counts maps as locked memory
	for _, m := range []struct {
		to   **ebpf.Map
		spec ebpf.MapSpec
	}{
		{&f.addrMap, ebpf.MapSpec{Name: "fence_addrs", Type: ebpf.Hash, KeySize: 16, ValueSize: 4, MaxEntries: MaxAddresses, Flags: unix.BPF_F_NO_PREALLOC}},
		{&f.addr4Map, ebpf.MapSpec{Name: "fence_addrs4", Type: ebpf.Hash, KeySize: 4, ValueSize: 4, MaxEntries: MaxAddresses, Flags: unix.BPF_F_NO_PREALLOC}},
		{&f.groupMap, ebpf.MapSpec{Name: "fence_groups", Type: ebpf.Array, KeySize: 4, ValueSize: 32, MaxEntries: MaxGroups}},
		{&f.countMap, ebpf.MapSpec{Name: "fence_counts", Type: ebpf.Array, KeySize: 4, ValueSize: 8, MaxEntries: MaxGroups}},
	} {
		if *m.to, err = ebpf.NewMap(&m.spec); err != nil {
			return missing("BPF maps (CONFIG_BPF_SYSCALL)", err)
		}
	}
	err = f.load(asm.FnKtimeGetBootNs)
	if err != nil && !errors.Is(err, unix.EPERM) {
		if older := f.load(asm.FnKtimeGetNs); older == nil {
			f.clock, err = Monotonic, nil
			f.log.Warn("this kernel has no BPF helper for CLOCK_BOOTTIME (Linux 5.8): a lease does not end while the machine is suspended")
		}
	}
	if err != nil {
		return missing("BPF programs of the traffic classifier that read the clock (CONFIG_NET_CLS_BPF, Linux 5.8)", err)
	}
	if f.h, err = netlink.NewHandle(unix.NETLINK_ROUTE); err != nil {
		return fmt.Errorf("failed to open an rtnetlink socket: %w", err)
	}
	if err := f.h.SetSocketTimeout(callTimeout); err != nil {
		return fmt.Errorf("failed to set the timeout of the rtnetlink socket: %w", err)
	}
	if err := f.attach("lo"); err != nil {
		return err
	}
	return f.detach("lo")
}

// load loads the programs of both sides, with the helper that reads the clock.
func (f *Fence) load(clock asm.BuiltinFunc) error {
	f.unload()
	t := tables{f.addrMap, f.addr4Map, f.groupMap, f.countMap}
	for _, s := range []struct {
		to     *[]side
		parent uint32
		ins    asm.Instructions
	}{
		{&f.sides, netlink.HANDLE_MIN_INGRESS, arriving(t, clock, true)},
		{&f.sides, netlink.HANDLE_MIN_EGRESS, leaving(t, clock, true)},
		{&f.others, netlink.HANDLE_MIN_INGRESS, arriving(t, clock, false)},
		{&f.others, netlink.HANDLE_MIN_EGRESS, leaving(t, clock, false)},
	} {
		prog, err := ebpf.NewProgram(&ebpf.ProgramSpec{Name: name, Type: ebpf.SchedCLS, License: "Apache-2.0", Instructions: s.ins})
		if err != nil {
			return err
		}
		*s.to = append(*s.to, side{parent: s.parent, prog: prog})
		info, err := prog.Info()
		if err != nil {
			return fmt.Errorf("failed to query the program: %w", err)
		}
		id, ok := info.ID()
		if !ok {
			return errors.New("the kernel does not report the program's number (Linux 4.13)")
		}
		(*s.to)[len(*s.to)-1].id = int(id)
	}
	return nil
}

func (f *Fence) unload() {
	for _, s := range slices.Concat(f.sides, f.others) {
		s.prog.Close()
	}
	f.sides, f.others = nil, nil
}

// missing explains an error that may be caused by a missing kernel feature.
func missing(part string, err error) error {
	switch {
	case errors.Is(err, unix.EPERM):
		return fmt.Errorf("no permission for %s (needs root, or CAP_BPF and CAP_NET_ADMIN): %w", part, err)
	case errors.Is(err, unix.ENOENT), errors.Is(err, unix.ENOSYS), errors.Is(err, unix.EOPNOTSUPP):
		return fmt.Errorf("the kernel lacks %s: %w", part, err)
	}
	return fmt.Errorf("the kernel rejects %s: %w", part, err)
}

// Clock returns the clock with which the kernel compares deadlines.
func (f *Fence) Clock() Clock { return f.clock }

// Set replaces the interfaces and the guarded addresses with their groups. A group that had no addresses is silent,
// unless [Fence.Extend] or [Fence.Relay] is in effect for it. A missing interface is attached by a later Repair; the error
// names it and wraps fs.ErrNotExist. Set does as much as possible even if it returns an error.
func (f *Fence) Set(interfaces []string, groups map[netip.Addr]string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed {
		return fs.ErrClosed
	}
	if len(groups) > MaxAddresses {
		return fmt.Errorf("%d addresses are too many to guard: at most %d", len(groups), MaxAddresses)
	}
	var errs []error
	for a := range f.addrs {
		if _, wanted := groups[a]; wanted {
			continue
		}
		if err := f.unguard(a); err != nil {
			errs = append(errs, fmt.Errorf("failed to stop guarding %s: %w", a, err))
			continue
		}
		delete(f.addrs, a)
	}
	f.forget(slices.Collect(maps.Values(groups)))
	for _, a := range slices.SortedFunc(maps.Keys(groups), netip.Addr.Compare) {
		index, err := f.index(groups[a])
		if err != nil {
			errs = append(errs, err)
			continue
		}
		if old, ok := f.addrs[a]; ok && old == index {
			continue
		}
		if err := f.guard(a, index); err != nil {
			errs = append(errs, fmt.Errorf("failed to guard %s: %w", a, err))
			continue
		}
		f.addrs[a] = index
	}

	old := f.interfaces
	f.interfaces = slices.Compact(slices.Sorted(slices.Values(interfaces)))
	errs = append(errs, f.repair())
	for _, n := range old {
		if _, wanted := slices.BinarySearch(f.interfaces, n); !wanted {
			if err := f.detach(n); err != nil && !errors.Is(err, fs.ErrNotExist) {
				errs = append(errs, err)
			}
		}
	}
	return errors.Join(errs...)
}

// guard adds an address with the index of its group.
func (f *Fence) guard(a netip.Addr, index uint32) error {
	if a := a.Unmap(); a.Is4() {
		if err := f.addr4Map.Put(a.As4(), index); err != nil {
			return err
		}
	}
	return f.addrMap.Put(a.As16(), index)
}

// unguard removes an address.
func (f *Fence) unguard(a netip.Addr) error {
	err := f.addrMap.Delete(a.As16())
	if a := a.Unmap(); a.Is4() && (err == nil || errors.Is(err, ebpf.ErrKeyNotExist)) {
		err = f.addr4Map.Delete(a.As4())
	}
	if errors.Is(err, ebpf.ErrKeyNotExist) {
		return nil
	}
	return err
}

// index returns the index of a group, a new one if it has none.
func (f *Fence) index(group string) (uint32, error) {
	f.groupMu.Lock()
	defer f.groupMu.Unlock()
	return f.indexLocked(group)
}

func (f *Fence) indexLocked(group string) (uint32, error) {
	if i, ok := f.groups[group]; ok {
		return i, nil
	}
	i := uint32(len(f.groups) + len(f.free))
	if n := len(f.free); n > 0 {
		i = f.free[n-1]
	}
	if i >= MaxGroups {
		return 0, fmt.Errorf("no room to guard group %q: at most %d groups", group, MaxGroups)
	}
	if err := f.groupMap.Put(i, groupState{}); err != nil {
		return 0, fmt.Errorf("failed to guard group %q: %w", group, err)
	}
	if err := f.countMap.Put(i, uint64(0)); err != nil {
		return 0, fmt.Errorf("failed to guard group %q: %w", group, err)
	}
	if n := len(f.free); n > 0 {
		f.free = f.free[:n-1]
	}
	f.groups[group] = i
	return i, nil
}

// forget releases the indices of groups without addresses, unless their lease or relay is still running: the holder of a group
// that gets its first address may never report its deadline again.
func (f *Fence) forget(guarded []string) {
	used := make(map[string]bool, len(guarded))
	for _, g := range guarded {
		used[g] = true
	}
	f.groupMu.Lock()
	defer f.groupMu.Unlock()
	now := uint64(f.clock.now())
	for g, i := range f.groups {
		var st groupState
		if used[g] || f.groupMap.Lookup(i, &st) != nil || st.running(now) {
			continue
		}
		delete(f.groups, g)
		delete(f.hushed, g)
		f.free = append(f.free, i)
	}
}

// put writes the state of a group.
func (f *Fence) put(group string, st groupState) error {
	f.groupMu.Lock()
	defer f.groupMu.Unlock()
	st.Hush = f.hushed[group]
	return f.putLocked(group, st)
}

func (f *Fence) putLocked(group string, st groupState) error {
	i, err := f.indexLocked(group)
	if err != nil {
		return err
	}
	if err := f.groupMap.Put(i, st); err != nil {
		return fmt.Errorf("failed to set the deadline of group %q: %w", group, err)
	}
	return nil
}

// Extend lets all packets for a group pass until the given time on CLOCK_BOOTTIME, which [Now] reads. Packets, but not ARP requests, pass for another
// [Options.Relay]. It is a single map update.
func (f *Fence) Extend(group string, until time.Duration) error {
	if f.clock != Boottime {
		until += f.clock.now() - Boottime.now()
	}
	f.groupMu.Lock()
	defer f.groupMu.Unlock()
	st := groupState{Deadline: uint64(max(until, 0)), Relay: uint64(max(until+f.relay, 0)), Hush: f.hushed[group]}
	if f.hold > 0 {
		st.Lapse = uint64(max(until+f.hold, 1))
	}
	return f.putLocked(group, st)
}

// SetHold extends [Options.Hold], also for deadlines that are already set; 0 is forever. A shorter value has no effect while the fence is open, as
// addresses may still be on the interfaces with their earlier lifetime. The longest value therefore applies. Call it before the addresses get their new
// lifetime.
func (f *Fence) SetHold(d time.Duration) error {
	if d < 0 {
		return fmt.Errorf("hold (%s) must not be negative", d)
	}
	f.groupMu.Lock()
	defer f.groupMu.Unlock()
	if f.hold == 0 || d != 0 && d <= f.hold {
		return nil
	}
	more := uint64(d - f.hold)
	f.hold = d
	var errs []error
	for g, i := range f.groups {
		var st groupState
		err := f.groupMap.Lookup(i, &st)
		if err == nil && st.Lapse != 0 {
			if st.Lapse += more; d == 0 {
				st.Lapse = 0
			}
			err = f.groupMap.Put(i, st)
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("failed to keep group %q silent for %s after its deadline: %w", g, d, err))
		}
	}
	return errors.Join(errs...)
}

// Drop silences a group until it is extended or lifted.
func (f *Fence) Drop(group string) error { return f.put(group, groupState{}) }

// Relay silences a group as Drop does, but for d from now it only drops ARP and neighbour solicitations: packets to its
// addresses, from neighbours that do not know the new holder yet, are accepted.
func (f *Fence) Relay(group string, d time.Duration) error {
	return f.put(group, groupState{Relay: uint64(f.clock.now() + max(d, 0))})
}

// Lift lets all packets for a group pass until it is extended or dropped.
func (f *Fence) Lift(group string) error { return f.put(group, groupState{Deadline: forever}) }

// Hush suppresses, for d from now and regardless of later changes to the group, the resets that this host's own TCP
// sends from the addresses of a group for connections that it does not know (RFC 9293, section 3.5.2: they have
// no ACK). New connections to a closed port are still refused at once.
func (f *Fence) Hush(group string, d time.Duration) error {
	f.groupMu.Lock()
	defer f.groupMu.Unlock()
	i, err := f.indexLocked(group)
	if err != nil {
		return err
	}
	var st groupState
	if err := f.groupMap.Lookup(i, &st); err != nil {
		return fmt.Errorf("failed to read the state of group %q: %w", group, err)
	}
	st.Hush = uint64(f.clock.now() + max(d, 0))
	f.hushed[group] = st.Hush
	return f.putLocked(group, st)
}

// Silenced returns the number of packets that were dropped for a group since it has been guarded.
func (f *Fence) Silenced(group string) (uint64, error) {
	f.groupMu.Lock()
	defer f.groupMu.Unlock()
	i, ok := f.groups[group]
	if !ok {
		return 0, nil
	}
	var n uint64
	if err := f.countMap.Lookup(i, &n); err != nil {
		return 0, fmt.Errorf("failed to read what was dropped for group %q: %w", group, err)
	}
	return n, nil
}

// Repair attaches the program to interfaces on which it is missing, because it was removed or the interface was recreated. The error names missing
// interfaces, and wraps fs.ErrNotExist.
func (f *Fence) Repair() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed {
		return fs.ErrClosed
	}
	return f.repair()
}

func (f *Fence) repair() error {
	var errs []error
	for _, n := range f.interfaces {
		errs = append(errs, f.attach(n))
	}
	return errors.Join(errs...)
}

// link looks up an interface by name.
func (f *Fence) link(n string) (netlink.Link, error) {
	l, err := f.h.LinkByName(n)
	var none netlink.LinkNotFoundError
	switch {
	case errors.As(err, &none), errors.Is(err, unix.ENODEV):
		return nil, fmt.Errorf("interface %q: %w", n, fs.ErrNotExist)
	case err != nil:
		return nil, fmt.Errorf("failed to look up interface %q: %w", n, err)
	}
	return l, nil
}

// hooks are the hooks of the discipline clsact.
var hooks = []uint32{netlink.HANDLE_MIN_INGRESS, netlink.HANDLE_MIN_EGRESS}

// filters returns our filters at a hook of an interface: the program of this fence, and any of predecessors.
func filters(h *netlink.Handle, l netlink.Link, hook uint32) (out []*netlink.BpfFilter, err error) {
	list, err := h.FilterList(l, hook)
	if err != nil {
		return nil, fmt.Errorf("failed to list the filters of interface %q: %w", l.Attrs().Name, err)
	}
	for _, x := range list {
		if b, ok := x.(*netlink.BpfFilter); ok && b.Priority == priority && b.Handle == handle {
			out = append(out, b)
		}
	}
	return out, nil
}

// attach attaches the programs to an interface, and replaces the programs of a predecessor.
func (f *Fence) attach(n string) error {
	l, err := f.link(n)
	if err != nil {
		return err
	}
	index := l.Attrs().Index
	if f.guards(l, f.half[index]) {
		return nil
	}
	half := false
	err = f.h.QdiscAdd(&netlink.Clsact{QdiscAttrs: netlink.QdiscAttrs{LinkIndex: index, Handle: netlink.MakeHandle(0xffff, 0), Parent: netlink.HANDLE_CLSACT}})
	switch {
	case err == nil:
		f.made[index] = true
	case errors.Is(err, unix.EEXIST): // created by another program or a predecessor
		if half, err = f.onlyIngress(l); err != nil {
			return err
		}
	default:
		return fmt.Errorf("failed to guard interface %q: %w", n, missing("the queueing discipline clsact (module sch_ingress)", err))
	}
	for _, s := range f.sidesOf(l, half) {
		err = f.h.FilterReplace(&netlink.BpfFilter{
			FilterAttrs:  netlink.FilterAttrs{LinkIndex: index, Parent: s.parent, Handle: handle, Priority: priority, Protocol: unix.ETH_P_ALL},
			Fd:           s.prog.FD(),
			Name:         name,
			DirectAction: true,
		})
		if err != nil {
			return fmt.Errorf("failed to guard interface %q: %w", n, missing("the classifier bpf (module cls_bpf)", err))
		}
	}
	if !f.guards(l, half) {
		return fmt.Errorf("failed to guard interface %q: the kernel does not list the filters that it accepted", n)
	}
	if half && !f.half[index] {
		f.log.Warn("interface has the queueing discipline ingress, which cannot filter outgoing packets: leases are enforced, but during a handover this host may reset connections that it does not know yet; replace it with clsact, which includes the functions of ingress", "interface", n)
	}
	if f.half[index] = half; !half {
		delete(f.half, index)
	}
	f.log.Debug("interface is guarded", "interface", n)
	return nil
}

// sidesOf returns the sides of an interface; half selects only incoming packets.
func (f *Fence) sidesOf(l netlink.Link, half bool) []side {
	sides := f.others
	if l.Attrs().EncapType == "ether" {
		sides = f.sides
	}
	if half {
		return sides[:1]
	}
	return sides
}

// guards reports whether our programs are attached to an interface, and none of a predecessor are.
func (f *Fence) guards(l netlink.Link, half bool) bool {
	return !slices.ContainsFunc(f.sidesOf(l, half), func(s side) bool {
		have, err := filters(f.h, l, s.parent)
		return err != nil || len(have) != 1 || have[0].Id != s.id
	})
}

// onlyIngress reports whether an interface has the discipline ingress instead of clsact. That has a single list of filters, whichever hook they are
// added to, so the program for outgoing packets would replace the one for incoming packets (ingress_tcf_block in net/sched/sch_ingress.c).
func (f *Fence) onlyIngress(l netlink.Link) (bool, error) {
	list, err := f.h.QdiscList(l)
	if err != nil {
		return false, fmt.Errorf("failed to list the queueing disciplines of interface %q: %w", l.Attrs().Name, err)
	}
	return slices.ContainsFunc(list, func(q netlink.Qdisc) bool { return q.Type() == "ingress" }), nil
}

// detach removes the programs from an interface, and also the discipline if it is ours and empty.
func (f *Fence) detach(n string) error {
	l, err := f.link(n)
	if err != nil {
		return err
	}
	for _, hook := range hooks {
		have, err := filters(f.h, l, hook)
		if err != nil {
			return err
		}
		for _, b := range have {
			if err := f.h.FilterDel(b); err != nil && !errors.Is(err, unix.ENOENT) {
				return fmt.Errorf("failed to stop guarding interface %q: %w", n, err)
			}
		}
	}
	index := l.Attrs().Index
	if !f.made[index] {
		return nil
	}
	delete(f.made, index)
	for _, hook := range hooks {
		if list, err := f.h.FilterList(l, hook); err != nil || len(list) > 0 {
			return nil // another program uses it
		}
	}
	err = f.h.QdiscDel(&netlink.Clsact{QdiscAttrs: netlink.QdiscAttrs{LinkIndex: index, Handle: netlink.MakeHandle(0xffff, 0), Parent: netlink.HANDLE_CLSACT}})
	if err != nil && !errors.Is(err, unix.ENOENT) && !errors.Is(err, unix.EINVAL) {
		return fmt.Errorf("failed to remove the queueing discipline clsact of interface %q: %w", n, err)
	}
	return nil
}

// Close removes the program from all interfaces: nothing is guarded any longer. If a process dies without
// calling it, the guard stays in place.
func (f *Fence) Close() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed {
		return nil
	}
	var errs []error
	for _, n := range f.interfaces {
		if err := f.detach(n); err != nil && !errors.Is(err, fs.ErrNotExist) {
			errs = append(errs, err)
		}
	}
	f.release()
	return errors.Join(errs...)
}

// Remove removes the filters that the fence of an earlier process has left on the interfaces of the network namespace of the calling thread, as they
// would silence addresses whose deadline no process extends. It does not use BPF and only needs CAP_NET_ADMIN. Without such filters it changes nothing.
// An empty clsact discipline stays, as it may belong to another program. Do not call it while a fence is open in the namespace. If log is nil, nothing
// is logged.
func Remove(log *slog.Logger) error {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	h, err := netlink.NewHandle(unix.NETLINK_ROUTE)
	if err != nil {
		return fmt.Errorf("failed to open an rtnetlink socket: %w", err)
	}
	defer h.Close()
	if err := h.SetSocketTimeout(callTimeout); err != nil {
		return fmt.Errorf("failed to set the timeout of the rtnetlink socket: %w", err)
	}
	links, err := dump.All(h.LinkList)
	if err != nil {
		return fmt.Errorf("failed to list the interfaces: %w", err)
	}
	var errs []error
	for _, l := range links {
		n := l.Attrs().Name
		var have []*netlink.BpfFilter
		for _, hook := range hooks {
			list, err := filters(h, l, hook)
			if err != nil && !errors.Is(err, unix.ENODEV) {
				errs = append(errs, err)
			}
			have = append(have, list...)
		}
		told := false
		for _, b := range have {
			if b.Name != name {
				continue
			}
			switch err := h.FilterDel(b); {
			case err == nil && told:
			case err == nil:
				told = true
				log.Warn("removed the lease fencing of a previous process", "interface", n)
			case !errors.Is(err, unix.ENOENT) && !errors.Is(err, unix.ENODEV):
				errs = append(errs, fmt.Errorf("failed to remove the fence of an earlier process from interface %q: %w", n, err))
			}
		}
	}
	return errors.Join(errs...)
}

// release closes all resources, like the end of the process.
func (f *Fence) release() {
	f.closed = true
	if f.h != nil {
		f.h.Close()
	}
	for _, m := range []*ebpf.Map{f.addrMap, f.addr4Map, f.groupMap, f.countMap} {
		if m != nil {
			m.Close()
		}
	}
	f.unload()
}
