package shortcut

import (
	"slices"
	"time"

	"github.com/drover-lb/drover/ipvs"
)

// shareWindow is the time for which [Status] counts packets.
const shareWindow = time.Minute

// split is a number of packets by their path.
type split struct{ usual, shortcut uint64 }

// shareMeter counts the recent packets of all services by their path.
type shareMeter struct {
	last    map[ipvs.Key]split // the counters at the last call of add
	samples []sample           // the oldest first
}

type sample struct {
	at time.Time
	split
}

// add records the increase of the counters, and returns the packets within shareWindow. The first call only sets the baseline.
func (m *shareMeter) add(now time.Time, counted map[ipvs.Key]split) (recent split) {
	if m.last != nil {
		s := sample{at: now}
		for k, n := range counted {
			last, known := m.last[k]
			if n.usual < last.usual { // the counter was reset
				last.usual = 0
			}
			s.usual += n.usual - last.usual
			if known && last.shortcut <= n.shortcut {
				s.shortcut += n.shortcut - last.shortcut
			}
		}
		m.samples = append(m.samples, s)
	}
	m.last = counted
	m.samples = slices.DeleteFunc(m.samples, func(s sample) bool { return now.Sub(s.at) > shareWindow })
	for _, s := range m.samples {
		recent.usual += s.usual
		recent.shortcut += s.shortcut
	}
	return recent
}
