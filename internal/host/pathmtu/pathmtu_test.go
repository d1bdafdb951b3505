package pathmtu

import (
	"testing"
	"time"
)

// Lost replies do not make a packet size too large, whichever are lost. A size that never arrives does.
func TestMeasure(t *testing.T) {
	for _, x := range []struct {
		name          string
		passes        func(round, size int) bool
		largest, asks int
	}{
		{"all arrive", func(int, int) bool { return true }, 1500, 1},
		{"the first large one is lost", func(round, size int) bool { return round > 0 || size < 1500 }, 1500, 2},
		{"three large ones are lost", func(round, size int) bool { return round > 2 || size < 1500 }, 1500, 4},
		{"a tunnel on the way", func(_, size int) bool { return size <= 1450 }, 1450, 4},
		{"a tunnel, and lost replies", func(round, size int) bool { return size <= 1450 && (round != 2 || size < 1280) }, 1450, 4},
		{"no answer", func(int, int) bool { return false }, 0, 2},
	} {
		e, asks := &echo{got: make(map[int]int)}, 0
		err := e.measure(1500, func(sizes []int, _ time.Duration) error {
			for _, n := range sizes {
				if x.passes(asks, n) {
					e.got[n] = n
				}
			}
			asks++
			return nil
		})
		largest := e.largest()
		if err != nil || largest != x.largest || asks != x.asks {
			t.Errorf("%s: largest %d after %d rounds (%v), want %d after %d", x.name, largest, asks, err, x.largest, x.asks)
		}
	}
}
