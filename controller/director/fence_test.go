package director

import (
	"errors"
	"testing"
	"time"
)

// A director that cannot remove its VIPs returns their lease at once only if its fence runs.
func TestYieldNeedsARunningFence(t *testing.T) {
	simulate(t, func(w *world) {
		w.found([]string{"d1", "d2", "d3"}, "", "default")
		w.must(w.promote("d1", ""))
		h := w.host("d1")
		h.kernel.FailAddress(nil, errors.New("the kernel is busy"))
		w.must(h.fence.change(func() { h.fence.err = errors.New("another program runs before it") }))
		promoted := make(chan error)
		go func() { promoted <- w.promote("d2", "") }()
		time.Sleep(100 * time.Millisecond)
		if holder := w.holder(); holder != "d1" {
			t.Errorf("the only holder is %q", holder)
		}
		h.kernel.FailAddress(nil, nil)
		if err := <-promoted; err != nil {
			t.Logf("the promotion has reported: %v", err)
		}
		w.until(time.Minute, "d2 holds the VIP", func() bool { return w.holder() == "d2" })
	})
}
