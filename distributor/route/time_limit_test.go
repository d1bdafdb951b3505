package route

import (
	"bytes"
	"regexp"
	"runtime"
	"testing"
	"time"
)

func TestOnlyWorkCountsAsCPUTime(t *testing.T) {
	const limit = 100 * time.Millisecond
	expression, input := regexp.MustCompile(`^a`), bytes.Repeat([]byte("a"), checkEvery)
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	var byClock, byCPU Request
	byClock.LimitTime(limit)
	byCPU.LimitCPUTime(limit)
	if !byClock.matches(expression, input) || !byCPU.matches(expression, input) {
		t.Fatal("the first match has failed")
	}

	time.Sleep(2 * limit) // as on a host that is busy with something else
	if byClock.matches(expression, input) || !byClock.Overrun() {
		t.Error("waiting has not exceeded the limit of time")
	}
	if !byCPU.matches(expression, input) || byCPU.Overrun() {
		t.Error("waiting has exceeded the limit of CPU time")
	}

	for began := byCPU.meter.now(); byCPU.matches(expression, input); {
		if byCPU.meter.now()-began > 2*limit {
			t.Fatal("work has not exceeded the limit of CPU time")
		}
	}
	if !byCPU.Overrun() {
		t.Error("the match has failed without an overrun")
	}
}
