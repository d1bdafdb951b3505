package probe

import (
	"context"
	"fmt"
	"math"
	"os"
	"runtime"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// throttleEvery is the time over which the use of the CPUs is measured. Some kernels sample it only every 10 ms.
	throttleEvery = 500 * time.Millisecond
	// The CPUs count as overloaded if they are idle for less than the fraction scarce, and as free above the fraction ample.
	scarce, ample = 0.1, 0.4
	// maxFewer is the largest factor by which a client reduces its rate.
	maxFewer = 20
	// A throttled client pauses for at most maxPause, or it would not notice a broken connection in time. Two holders of an address are
	// only seen while they overlap, so the limit for ARP is maxClaimPause.
	maxPause, maxClaimPause = 500 * time.Millisecond, 50 * time.Millisecond
)

type throttleKey struct{}

// Throttled returns a context in which the clients of this process send fewer requests while the CPUs are overloaded and the process uses
// more than a share of them. It writes a [Slowed] event for each new largest factor.
//
// Clients and back ends have the highest priority. On a slow or busy machine, they would otherwise leave no CPU time to the programs that
// they measure.
func Throttled(ctx context.Context, w *Writer, share float64) (context.Context, error) {
	before, err := readUsage()
	if err != nil {
		return nil, err
	}
	fewer := new(atomic.Int64)
	fewer.Store(1)
	go func() {
		largest := 1
		for ctx.Err() == nil {
			time.Sleep(throttleEvery)
			now, err := readUsage()
			if err != nil {
				continue // for example, no file descriptor is free; the next measurement covers this time
			}
			total := float64(now.at-before.at) * float64(runtime.NumCPU())
			factor := nextFactor(int(fewer.Load()), float64(now.own-before.own)/total/share, float64(now.idle-before.idle)/total)
			fewer.Store(int64(factor))
			before = now
			if factor > largest {
				largest = factor
				w.Write(Event{Kind: Slowed, At: now.at, Fewer: factor})
			}
		}
	}()
	return context.WithValue(ctx, throttleKey{}, fewer), nil
}

// nextFactor returns the factor by which a client reduces its rate, given its CPU time relative to its share, and the idle fraction.
func nextFactor(factor int, used, idle float64) int {
	switch {
	case idle < scarce && used > 1:
		return min(int(math.Ceil(float64(factor)*used)), maxFewer)
	case idle > ample || used < 0.5:
		return max(factor*2/3, 1)
	}
	return factor
}

// stretched returns the current interval of a client whose normal interval is d. The throttle does not extend it beyond limit.
func stretched(ctx context.Context, d, limit time.Duration) time.Duration {
	if fewer, ok := ctx.Value(throttleKey{}).(*atomic.Int64); ok {
		return max(d, min(d*time.Duration(fewer.Load()), limit))
	}
	return d
}

// usage has the CPU time of this process and the idle time of all CPUs, up to a time.
type usage struct{ at, own, idle time.Duration }

func readUsage() (usage, error) {
	var up, idle float64
	text, err := os.ReadFile("/proc/uptime")
	if err == nil {
		_, err = fmt.Sscan(string(text), &up, &idle)
	}
	if err != nil {
		return usage{}, fmt.Errorf("failed to read the idle time of the CPUs: %w", err)
	}
	return usage{at: Now(), own: time.Duration(clock(unix.CLOCK_PROCESS_CPUTIME_ID)), idle: time.Duration(idle * float64(time.Second))}, nil
}
