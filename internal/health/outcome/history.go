package outcome

import (
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// BaselineAge is how far back a baseline reaches.
	BaselineAge = 3 * time.Minute
	slotSeconds = 2
	// minShift is the surprise from which the older part of a history describes another state of the site.
	minShift = 22
	// minRise is the number of failures from which a rise counts, unless most fail. Fewer may be the first ones of scanners.
	minRise = 16
)

// Span is a period in the past. It is relative to the present, because the clocks of nodes differ.
type Span struct {
	Began time.Duration `json:"began"`
	Ended time.Duration `json:"ended"`
}

// slot has the outcomes of [slotSeconds]. It is small, because a subject has up to 90.
type slot struct {
	number, served uint32
	failed         [Failures]uint32
}

func (s slot) counts() Counts {
	c := Counts{Served: uint64(s.served)}
	for f, n := range s.failed {
		c.Failed[f] = uint64(n)
	}
	return c
}

// History has the recent outcomes of a daemon, so that a verification need not wait for its baseline. The zero value is ready for
// concurrent use.
type History struct {
	mu     sync.Mutex // guards everything below
	start  time.Time  // of slot 0
	newest uint32
	slots  map[Subject][]slot // oldest first, without empty ones
}

// age returns the time since the middle of a slot.
func (h *History) age(s slot, now time.Time) time.Duration {
	return now.Sub(h.start) - time.Duration(s.number*slotSeconds+slotSeconds/2)*time.Second
}

// Add records outcomes that have just occurred.
func (h *History) Add(of Subject, c Counts, now time.Time) {
	if c.Total() == c.Unknown {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.slots == nil {
		h.start, h.slots = now, make(map[Subject][]slot)
	}
	if number := uint32(max(now.Sub(h.start), 0) / (slotSeconds * time.Second)); number > h.newest {
		h.newest = number
		h.expire(now)
	}
	list := h.slots[of]
	if len(list) == 0 || list[len(list)-1].number != h.newest {
		list = append(list, slot{number: h.newest})
		h.slots[of] = list
	}
	last := &list[len(list)-1]
	last.served += uint32(c.Served - c.Unknown)
	for f, n := range c.Failed {
		last.failed[f] += uint32(n)
	}
}

func (h *History) expire(now time.Time) {
	for of, list := range h.slots {
		if i := slices.IndexFunc(list, func(s slot) bool { return h.age(s, now) <= BaselineAge }); i < 0 {
			delete(h.slots, of)
		} else if i > 0 {
			h.slots[of] = slices.Delete(list, 0, i)
		}
	}
}

// Baselines returns the outcomes of each subject within [BaselineAge], except for the omitted periods. If a share of failures has clearly
// changed in that time, as at the start or the end of an outage, only the time since then counts. The result is never nil.
func (h *History) Baselines(omit []Span, now time.Time) []Reading {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.expire(now)
	out := []Reading{}
	for of, list := range h.slots {
		list = slices.DeleteFunc(slices.Clone(list), func(s slot) bool {
			return slices.ContainsFunc(omit, func(x Span) bool { return x.Ended <= h.age(s, now) && h.age(s, now) <= x.Began })
		})
		out = append(out, Reading{Subject: of, Counts: sinceLastShift(list)})
	}
	return out
}

// sinceLastShift adds up the slots after the last clear change of a share.
func sinceLastShift(list []slot) Counts {
	var all, older Counts
	for _, s := range list {
		all.AddGrowth(Counts{}, s.counts())
	}
	shift, greatest := 0, float64(minShift)
	for i := 1; i < len(list) && all.Served < all.Total(); i++ {
		older.AddGrowth(Counts{}, list[i-1].counts())
		for f := range Failures {
			newer := all.Share(f).Minus(older.Share(f))
			g := newer.Above(older.Share(f))
			if -g > greatest || g > greatest && (newer.Failed >= minRise || newer.Ratio() > 0.5) {
				shift, greatest = i, math.Abs(g)
			}
		}
	}
	if shift == 0 {
		return all
	}
	return sinceLastShift(list[shift:])
}

// Counter counts outcomes until they are moved to a [History]. It is safe for concurrent use.
type Counter struct{ counts [Failures + 1]atomic.Uint32 }

// Add counts a failure, or [Success].
func (c *Counter) Add(f Failure) { c.counts[f-Success].Add(1) }

// Take returns the counts since its last call.
func (c *Counter) Take() Counts {
	out := Counts{Served: uint64(c.counts[0].Swap(0))}
	for f := range Failures {
		out.Failed[f] = uint64(c.counts[f-Success].Swap(0))
	}
	return out
}
