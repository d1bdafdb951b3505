package shortcut

import (
	"log/slog"
	"os"
	"time"

	"github.com/drover-lb/drover/internal/host/boottime"
	"github.com/drover-lb/drover/internal/host/memlimit"
)

const (
	// The table grows fourfold above the load crowded, and shrinks as much after shrinkDelay below the average load sparse.
	crowded, sparse = 1. / 3, 1. / 32
	resizeBits      = 2
	averaged        = 16 // samples; a single one is too coarse for sparse
	shrinkDelay     = 10 * time.Minute
	// memoryShare limits the old and the new table together to that part of the memory that the director may use.
	memoryShare = 32
	// resizeInterval is the time after which a table that could not be resized gets another attempt.
	resizeInterval = time.Minute
)

// sizer chooses the size of the table of slots. Its times are on CLOCK_BOOTTIME.
type sizer struct {
	memory func() int64 // the bytes that the director may use; 0 if that is unknown

	average  float64       // of the recent loads
	lastBusy time.Duration // when the table was last resized, or not sparse
	paused   time.Duration // until then, the size stays
	failure  string        // the last one that was logged
	limited  int           // the bits of the last table for which a lack of memory was logged
}

func newSizer() sizer { return sizer{memory: func() int64 { return memlimit.Of(os.DirFS("/")) }} }

// choose returns the bits that a table with a load should have. It logs once for each size if memory keeps the table small.
func (s *sizer) choose(now time.Duration, bits int, load float64, log *slog.Logger) int {
	s.average += (load - s.average) / averaged
	if s.average >= sparse {
		s.lastBusy = now
	}
	switch {
	case now < s.paused:
		return bits
	case now-s.lastBusy >= shrinkDelay:
		s.lastBusy = now
		return max(bits-resizeBits, minSlotBits)
	case load <= crowded:
		return bits
	}
	room := s.memory()/memoryShare - slotSize<<bits
	for next := min(bits+resizeBits, maxSlotBits); next > bits; next-- {
		if slotSize<<next <= room {
			return next
		}
	}
	s.paused = now + resizeInterval
	if bits < maxSlotBits && bits != s.limited {
		s.limited = bits
		log.Info("the shortcut's table is crowded, and a larger one needs more memory; flows without a slot take the usual path",
			"mebibytes_available", s.memory()>>20, "mebibytes_needed", memoryShare*3*slotSize<<bits>>20)
	}
	return bits
}

// fitSlots resizes the table of slots if its load demands that.
func (r *runner) fitSlots(log *slog.Logger) {
	now, old := boottime.Now(), r.tables.slots
	bits := r.sizer.choose(now, old.bits, old.load(now), log)
	if bits == old.bits {
		return
	}
	err := r.resize(bits)
	if err == nil {
		r.sizer.failure = ""
		log.Info("resized the shortcut's table", "slots", 1<<bits, "mebibytes", slotSize<<bits>>20)
		return
	}
	r.sizer.paused = now + resizeInterval
	if err.Error() != r.sizer.failure {
		r.sizer.failure = err.Error()
		log.Warn("failed to resize the shortcut's table; flows without a slot take the usual path", "slots", 1<<old.bits, "error", err)
	}
}

// resize replaces the table of slots with an empty one, and keeps the old one if that fails. All packets take the usual path
// until each interface has the new table. The counters are a map of their own.
func (r *runner) resize(bits int) error {
	slots, err := newSlotTable(bits)
	if err != nil {
		return err
	}
	next := *r.tables
	next.slots = slots
	if err := r.filters.replace(newPrograms(&next), r.links.attached, r.gate.suspend); err != nil {
		slots.close()
		return err
	}
	r.tables.slots.close()
	r.tables.slots = slots
	return nil
}
