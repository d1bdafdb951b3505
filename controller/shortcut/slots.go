package shortcut

import (
	"fmt"
	"time"
	"unsafe"

	"github.com/cilium/ebpf"
	"golang.org/x/sys/unix"
)

const (
	// A table has 1<<bits slots, from 8 MiB to 512 MiB. With 10,000 busy flows, 4 % find their slot in the smallest one in use.
	minSlotBits, maxSlotBits = 17, 23
	slotSize                 = int64(unsafe.Sizeof(slot{}))
	// This process reads one of slotsPerSample slots. Flows hash evenly, so the first ones represent all. With long flows, the error of a
	// sample lasts as long as they do.
	slotsPerSample = 512
)

// slotTable is the map of slots.
type slotTable struct {
	*ebpf.Map
	bits   int
	sample []byte // the first slots; mapping all of them would count them twice for this process
}

func newSlotTable(bits int) (*slotTable, error) {
	// The values of an array that can be mapped begin at a page, so each slot is aligned.
	m, err := ebpf.NewMap(&ebpf.MapSpec{Name: "shortcut_slots", Type: ebpf.Array, KeySize: 4, ValueSize: uint32(slotSize),
		MaxEntries: 1 << bits, Flags: unix.BPF_F_MMAPABLE})
	if err != nil {
		return nil, fmt.Errorf("failed to create a table of %d MiB: %w", slotSize<<bits>>20, err)
	}
	sample, err := unix.Mmap(m.FD(), 0, int(slotSize<<bits/slotsPerSample), unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		_ = m.Close()
		return nil, fmt.Errorf("failed to map a BPF array into memory: %w", err)
	}
	return &slotTable{m, bits, sample}, nil
}

// load estimates the share of slots that were completed within [Life] before now, on CLOCK_BOOTTIME. Packets that IPVS does not forward,
// and SYNs, complete none.
func (t *slotTable) load(now time.Duration) float64 {
	slots, valid := unsafe.Slice((*slot)(unsafe.Pointer(&t.sample[0])), t.sampled()), 0
	for i := range slots {
		if slots[i].server != 0 && now < time.Duration(slots[i].claimed)+Life {
			valid++
		}
	}
	return float64(valid) / float64(len(slots))
}

// sampled returns the number of slots in the sample.
func (t *slotTable) sampled() int { return len(t.sample) / int(slotSize) }

// close releases the map. Attached programs keep it.
func (t *slotTable) close() {
	_ = unix.Munmap(t.sample)
	_ = t.Close()
}
