package handshake

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"
	"unsafe"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/rlimit"
	"golang.org/x/sys/unix"
)

const (
	// Interval is the minimum time between two calls of [Watcher.Scan].
	Interval = time.Second
	// maxVIPs limits the watched addresses.
	maxVIPs = 4096
	// maxPreferred limits the preferred clients. The kernel evicts those that have not connected for the longest time.
	maxPreferred = 4096
)

// Watcher samples the connections to some addresses. It is not safe for concurrent use.
type Watcher struct {
	table, ports, vips, preferred *ebpf.Map

	memory   [][]byte
	buckets  *[buckets]bucket // in memory
	counts   *portCounts      // in memory
	progress [buckets][2]progress
	watched  map[netip.Addr]bool
	seed     uint64
	families families // of the filter for sockets
	sensors  *sensors // nil before they are open

	// disturbed is set if packets may have been missed since the last scan. Their connections would look like failures.
	disturbed bool
}

// Open attaches the program to all interfaces of the network namespace, and watches at least one address. Each interface then waits for
// the kernel's readers, but already samples connections.
func Open(vips map[netip.Addr]bool) (*Watcher, error) {
	w := &Watcher{watched: make(map[netip.Addr]bool), seed: rand.Uint64(), families: familiesOf(vips)}
	if err := w.open(vips); err != nil {
		w.Close()
		return nil, err
	}
	return w, nil
}

func (w *Watcher) open(vips map[netip.Addr]bool) error {
	_ = rlimit.RemoveMemlock() // before Linux 5.11, maps count as locked memory; the limit may be high enough anyway
	var errs [4]error
	w.table, errs[0] = ebpf.NewMap(&ebpf.MapSpec{Name: "drover_flows", Type: ebpf.Array, KeySize: 4, ValueSize: buckets * bucketSize,
		MaxEntries: 1, Flags: unix.BPF_F_MMAPABLE})
	w.ports, errs[1] = ebpf.NewMap(&ebpf.MapSpec{Name: "drover_ports", Type: ebpf.Array, KeySize: 4,
		ValueSize: uint32(unsafe.Sizeof(portCounts{})), MaxEntries: 1, Flags: unix.BPF_F_MMAPABLE})
	w.vips, errs[2] = ebpf.NewMap(&ebpf.MapSpec{Name: "drover_watched", Type: ebpf.Hash, KeySize: 16, ValueSize: 1,
		MaxEntries: maxVIPs})
	w.preferred, errs[3] = ebpf.NewMap(&ebpf.MapSpec{Name: "drover_clients", Type: ebpf.LRUHash, KeySize: 8, ValueSize: 1,
		MaxEntries: maxPreferred})
	if err := cmp.Or(errs[:]...); err != nil {
		return fmt.Errorf("failed to create a BPF map, which requires Linux 5.5 and CAP_BPF: %w", err)
	}
	w.buckets, errs[0] = mapMemory[[buckets]bucket](w, w.table)
	w.counts, errs[1] = mapMemory[portCounts](w, w.ports)
	if err := cmp.Or(errs[:]...); err != nil {
		return fmt.Errorf("failed to map the table of connections: %w", err)
	}
	_ = w.setAddresses(vips) // Watch tries again, and reports the error
	var err error
	w.sensors, err = openSensors(w.maps().forSockets(w.families), w.maps().forTCX())
	return err
}

func (w *Watcher) maps() maps {
	return maps{w.table.FD(), w.ports.FD(), w.vips.FD(), w.preferred.FD(), w.seed}
}

// mapMemory returns the values of an array map, which fill a T.
func mapMemory[T any](w *Watcher, m *ebpf.Map) (*T, error) {
	b, err := unix.Mmap(m.FD(), 0, int(m.ValueSize()*m.MaxEntries()), unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	if err != nil {
		return nil, err
	}
	w.memory = append(w.memory, b)
	return (*T)(unsafe.Pointer(&b[0])), nil
}

// Watch sets the addresses whose connections are sampled, and follows changes of the interfaces. Call it before each [Watcher.Scan].
func (w *Watcher) Watch(vips map[netip.Addr]bool) error {
	disturbed, err := w.sensors.update()
	w.disturbed = w.disturbed || disturbed
	if f := familiesOf(vips); len(vips) > 0 && f != w.families {
		if err := w.sensors.setFilter(w.maps().forSockets(f)); err != nil {
			return err
		}
		w.families = f
	}
	return errors.Join(err, w.setAddresses(vips))
}

func familiesOf(vips map[netip.Addr]bool) (f families) {
	for a := range vips {
		f.ipv4, f.ipv6 = f.ipv4 || a.Is4(), f.ipv6 || a.Is6()
	}
	return f
}

func (w *Watcher) setAddresses(vips map[netip.Addr]bool) error {
	var errs []error
	for a := range w.watched {
		if !vips[a] {
			errs = append(errs, w.vips.Delete(a.As16()))
			delete(w.watched, a)
		}
	}
	for a := range vips {
		if w.watched[a] {
			continue
		}
		if err := w.vips.Put(a.As16(), uint8(1)); err != nil {
			return fmt.Errorf("failed to watch %s: %w", a, err)
		}
		w.watched[a] = true
	}
	return errors.Join(errs...)
}

// Fallback returns why one packet socket serves all interfaces, which makes each packet more expensive; otherwise nil.
func (w *Watcher) Fallback() error { return w.sensors.fallback }

// Prefer lets a client use the reserved slots. For IPv6, this applies to its /64.
func (w *Watcher) Prefer(client netip.Addr) {
	_ = w.preferred.Put(preferenceKey(client), uint8(1)) // without it, the client is sampled like any other
}

// preferenceKey returns the half of an address that identifies a client: the prefix of IPv6, or the end of an IPv4-mapped address.
func preferenceKey(client netip.Addr) [8]byte {
	b := client.As16()
	if client.Is4() {
		return [8]byte(b[8:])
	}
	return [8]byte(b[:8])
}

// Scan appends the outcomes since the last scan, at most two for each slot. It discards connections to addresses that are no longer
// watched, because their packets may arrive at another director. After a change of the interfaces, it only keeps what has succeeded.
func (w *Watcher) Scan(now time.Time, out []Outcome) []Outcome {
	earlier := len(out)
	w.scan(func(p *progress, s *slot) (done bool) {
		if !w.watched[netip.AddrFrom16(s.vip).Unmap()] {
			return true
		}
		out, done = p.step(s, now, out)
		return done || w.disturbed
	})
	if w.disturbed {
		w.disturbed = false
		successes := slices.DeleteFunc(out[earlier:], func(o Outcome) bool { return !o.OK })
		out = out[:earlier+len(successes)]
	}
	return out
}

// scan calls visit with a copy of each slot in use, and frees the slot if it is done.
func (w *Watcher) scan(visit func(*progress, *slot) (done bool)) {
	var s slot
	for i := range w.buckets {
		b := &w.buckets[i]
		for j := range b.tags {
			if atomic.LoadUint32(&b.tags[j]) == 0 {
				continue
			}
			s = b.slots[j]
			counted := !w.progress[i][j].decided
			done := visit(&w.progress[i][j], &s)
			if counted && (done || w.progress[i][j].decided) {
				atomic.AddUint32(&w.counts[binary.BigEndian.Uint16(s.ports[:])&portMask/4], ^uint32(0))
			}
			if done {
				w.progress[i][j], b.slots[j] = progress{}, slot{}
				atomic.StoreUint32(&b.tags[j], 0)
			}
		}
	}
}

// Close detaches the program.
func (w *Watcher) Close() {
	if w.sensors != nil {
		w.sensors.close()
	}
	for _, b := range w.memory {
		_ = unix.Munmap(b)
	}
	_ = errors.Join(w.table.Close(), w.ports.Close(), w.vips.Close(), w.preferred.Close())
}
