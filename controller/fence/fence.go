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
	"sync/atomic"
	"time"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"
	"github.com/cilium/ebpf/rlimit"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/host/boottime"
	"github.com/drover-lb/drover/internal/host/tcfilter"
)

// Limits of a fence.
const (
	MaxAddresses = 65536
	MaxGroups    = 1024
)

// callTimeout limits the wait for a reply from rtnetlink.
const callTimeout = time.Second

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
	// RelayShare lets Relay follow longer leases: it is at least this share of the time from [Fence.Extend] to the deadline.
	RelayShare float64
	// Stall is how much longer [Fence.Hush] lasts at most if this process does not run, and so cannot renew it.
	Stall time.Duration
	Log   *slog.Logger // nil: no logging
}

// Fence guards addresses in the network namespace in which it was opened. Its methods may be called from any goroutine; Extend, Drop and Lift do not
// wait for the others.
type Fence struct {
	log        *slog.Logger
	relayShare float64

	groupMap, countMap *ebpf.Map
	result             atomic.Pointer[error] // see Err

	mu                sync.Mutex // guards the fields below, and attaching
	addrMap, hintMap  *ebpf.Map
	hints             map[uint32]uint32 // the contents of hintMap
	arriving, leaving *tcfilter.Program
	h                 *tcfilter.Host
	ingress, egress   tcfilter.Set
	interfaces        []string
	addrs             map[netip.Addr]uint32 // index of the group of each address
	addrErr           error                 // why the last call of Set could not guard all addresses
	half              map[int]error         // by interface index: why outgoing packets are not checked
	opened            time.Duration         // on the clock
	closed            bool

	groupMu sync.Mutex // guards the fields below and writes to groupMap; held briefly
	groups  map[string]uint32
	hushed  map[string]uint64 // groupState.Hush
	free    []uint32          // indices that are no longer used
	hold    time.Duration     // 0: forever
	relay   time.Duration
	stall   time.Duration
}

// Clock identifies the clock of the deadlines.
type Clock int

const (
	Boottime  Clock = iota // CLOCK_BOOTTIME
	Monotonic              // CLOCK_MONOTONIC, which no fence uses
)

// String returns the name of the clock in clock_gettime(2).
func (c Clock) String() string {
	if c == Monotonic {
		return "CLOCK_MONOTONIC"
	}
	return "CLOCK_BOOTTIME"
}

// Now reads the clock that [Fence.Extend] uses.
func Now() time.Duration { return boottime.Now() }

// Open loads a program and briefly attaches it to the loopback interface, to check whether the kernel supports that. The error names
// the missing part. It needs root, or CAP_BPF and CAP_NET_ADMIN.
func Open(opts Options) (*Fence, error) {
	if opts.Hold < 0 {
		return nil, fmt.Errorf("hold (%s) must not be negative", opts.Hold)
	}
	if opts.Relay < 0 || opts.Hold > 0 && opts.Relay >= opts.Hold {
		return nil, fmt.Errorf("relay (%s) must be between 0 and hold (%s)", opts.Relay, opts.Hold)
	}
	f := &Fence{
		log: opts.Log, hold: opts.Hold, relay: opts.Relay, relayShare: opts.RelayShare, stall: max(opts.Stall, 0),
		addrs: make(map[netip.Addr]uint32), half: make(map[int]error), groups: make(map[string]uint32), hushed: make(map[string]uint64),
		hints:   make(map[uint32]uint32),
		ingress: tcfilter.Set{Filter: tcfilter.FenceIngress}, egress: tcfilter.Set{Filter: tcfilter.FenceEgress},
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
	if err := boottime.CheckUnshifted(); err != nil {
		return err
	}
	_ = rlimit.RemoveMemlock() // Linux before 5.11 counts maps as locked memory
	for _, m := range []struct {
		to   **ebpf.Map
		spec ebpf.MapSpec
	}{
		{&f.groupMap, ebpf.MapSpec{Name: "fence_groups", Type: ebpf.Array, KeySize: 4, ValueSize: 32, MaxEntries: MaxGroups}},
		{&f.hintMap, ebpf.MapSpec{Name: "fence_hints", Type: ebpf.Array, KeySize: 4, ValueSize: 4, MaxEntries: 1 << 16}},
		{&f.countMap, ebpf.MapSpec{Name: "fence_counts", Type: ebpf.Array, KeySize: 4, ValueSize: 8, MaxEntries: MaxGroups}},
	} {
		if *m.to, err = ebpf.NewMap(&m.spec); err != nil {
			return tcfilter.Explain("BPF maps (CONFIG_BPF_SYSCALL)", err)
		}
	}
	err = tcfilter.Trial(asm.FnKtimeGetBootNs).Check()
	if err != nil {
		return fmt.Errorf("failed to load a program that reads the clock (Linux 5.8): %w", err)
	}
	f.opened = Now()
	f.h, err = tcfilter.Connect()
	if err != nil {
		return err
	}
	if err := f.h.SetSocketTimeout(callTimeout); err != nil {
		return fmt.Errorf("failed to set the timeout of the rtnetlink socket: %w", err)
	}
	lo, err := f.link("lo")
	if err != nil {
		return err
	}
	err = f.ingress.Put(f.h, lo, tcfilter.Trial())
	if _, rejected := errors.AsType[unix.Errno](err); !rejected {
		err = nil // another program on the loopback interface does not affect the others
	}
	return errors.Join(err, f.detach(lo), f.reserve(minAddresses))
}

// Clock returns the clock with which the kernel compares deadlines.
func (f *Fence) Clock() Clock { return Boottime }

// Set replaces the interfaces and the guarded addresses with their groups. A group that had no addresses is silent,
// unless [Fence.Extend] or [Fence.Relay] is in effect for it. A missing interface is attached by a later Repair; the error
// names it and wraps fs.ErrNotExist. Set does as much as possible even if it returns an error.
func (f *Fence) Set(interfaces []string, groups map[netip.Addr]string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed {
		return fs.ErrClosed
	}
	f.addrErr = f.setAddresses(groups)
	f.interfaces = slices.Compact(slices.Sorted(slices.Values(interfaces)))
	return f.verify()
}

// setAddresses replaces the guarded addresses.
func (f *Fence) setAddresses(groups map[netip.Addr]string) error {
	if len(groups) > MaxAddresses {
		return fmt.Errorf("%d addresses are too many to guard: at most %d", len(groups), MaxAddresses)
	}
	errs := []error{f.reserve(len(groups))}
	for a := range f.addrs {
		if _, wanted := groups[a]; wanted {
			continue
		}
		if err := f.addrMap.Delete(a.As16()); err != nil && !errors.Is(err, ebpf.ErrKeyNotExist) {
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
		if err := f.addrMap.Put(a.As16(), index); err != nil {
			errs = append(errs, fmt.Errorf("failed to guard %s: %w", a, err))
			continue
		}
		f.addrs[a] = index
	}
	return errors.Join(append(errs, f.writeHints())...)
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
	now := uint64(Now())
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
	f.groupMu.Lock()
	defer f.groupMu.Unlock()
	relay := max(f.relay, time.Duration(f.relayShare*float64(until-Now())))
	st := groupState{Deadline: uint64(max(until, 0)), Relay: uint64(max(until+relay, 0)), Hush: f.hushed[group]}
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
	return f.put(group, groupState{Relay: uint64(Now() + max(d, 0))})
}

// Lift lets all packets for a group pass until it is extended or dropped.
func (f *Fence) Lift(group string) error { return f.put(group, groupState{Deadline: forever}) }

// Hush suppresses, for d from now and regardless of later changes to the group, the resets that this host's own TCP
// sends from the addresses of a group for connections that it does not know (RFC 9293, section 3.5.2: they have
// no ACK). While the group has a lease, new connections to a closed port are still refused at once.
func (f *Fence) Hush(group string, d time.Duration) error {
	f.groupMu.Lock()
	defer f.groupMu.Unlock()
	if d <= 0 || f.stall == 0 {
		return f.hushLocked(group, Now()+max(d, 0))
	}
	// The second half only begins when this process runs, which leaves it that long for a renewal.
	latest := Now() + d + f.stall
	time.AfterFunc(d/2, func() {
		f.groupMu.Lock()
		defer f.groupMu.Unlock()
		if f.hushed[group] == uint64(latest) {
			_ = f.hushLocked(group, Now()+d/2) // otherwise, it ends at latest
		}
	})
	return f.hushLocked(group, latest)
}

func (f *Fence) hushLocked(group string, until time.Duration) error {
	i, err := f.indexLocked(group)
	if err != nil {
		return err
	}
	var st groupState
	if err := f.groupMap.Lookup(i, &st); err != nil {
		return fmt.Errorf("failed to read the state of group %q: %w", group, err)
	}
	st.Hush = uint64(until)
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

// release closes all resources, like the end of the process.
func (f *Fence) release() {
	f.groupMu.Lock()
	defer f.groupMu.Unlock()
	clear(f.hushed) // for the timers of Hush
	f.closed = true
	f.result.Store(new(fs.ErrClosed))
	if f.h != nil {
		f.h.Close()
	}
	for _, m := range []*ebpf.Map{f.addrMap, f.hintMap, f.groupMap, f.countMap} {
		if m != nil {
			m.Close()
		}
	}
	f.ingress.Close()
	f.egress.Close()
}
