package wakeup

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestPausesReachTheGridAndAreNeverLonger(t *testing.T) {
	const work = 3 * time.Millisecond
	for _, d := range []time.Duration{100 * time.Millisecond, 250 * time.Millisecond, time.Second, 2 * time.Second, time.Minute} {
		for now := time.Duration(0); now < 2*grid; now += 37 * time.Millisecond {
			end := now
			for range 15 {
				pause := alignedAt(end+work, d)
				if pause > d || pause < d-d/10 {
					t.Fatalf("a pause of %s became %s", d, pause)
				}
				end += work + pause
			}
			if end%min(d, grid) != 0 {
				t.Errorf("a loop of %s that began at %s still wakes at %s", d, now, end)
			}
		}
	}
}

func TestTicker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ticker, began := NewTicker(time.Second), time.Now()
		expect := func(at time.Duration) {
			t.Helper()
			if got := (<-ticker.C).Sub(began); got != at {
				t.Errorf("got a tick at %s, want %s", got, at)
			}
		}
		expect(time.Second)
		time.Sleep(2050 * time.Millisecond)
		expect(2 * time.Second) // the next one was dropped
		time.Sleep(time.Second)
		ticker.Reset(2 * time.Second)
		expect(6 * time.Second)
		ticker.Stop()
		time.Sleep(time.Minute)
		if len(ticker.C) > 0 {
			t.Error("a stopped ticker has sent a tick")
		}
	})
}
