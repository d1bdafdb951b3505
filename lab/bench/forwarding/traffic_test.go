package main

import (
	"strconv"
	"testing"
	"time"
)

func TestRestartedSyncDaemonRepeatsTheMeasurement(t *testing.T) {
	for _, c := range []struct {
		restarts, measurements int
		want                   time.Duration // 0 for an error
	}{{0, 1, time.Second}, {1, 2, time.Second}, {4, 5, time.Second}, {5, 5, 0}} {
		used, thread, measurements := time.Minute, 0, 0
		got, err := syncTimeDuring(func() (time.Duration, []string) { return used, []string{strconv.Itoa(thread)} }, func() {
			measurements++
			used += time.Second
			if thread < c.restarts {
				thread++
				used = time.Millisecond
			}
		})
		if got != c.want || (err != nil) != (c.want == 0) || measurements != c.measurements {
			t.Errorf("%d restarts: got %v, %v after %d measurements; want %v after %d", c.restarts, got, err, measurements, c.want, c.measurements)
		}
	}
}
