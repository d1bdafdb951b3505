//go:build lab

package examples

import (
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/filetest"
)

var (
	nextLab     sync.Mutex // held by the test that starts the next lab
	runningLabs atomic.Int64
)

// awaitCPU waits until the machine has room for another lab, and returns a function to call at its end. One lab per CPU always runs. More
// only start while half a CPU is free, because the daemons of a lab miss their timeouts if they get too little CPU time.
func awaitCPU(t *testing.T) (done func()) {
	t.Helper()
	nextLab.Lock()
	defer nextLab.Unlock()
	for cpus := runtime.NumCPU(); runningLabs.Load() >= int64(cpus); {
		freeBefore, allBefore := cpuTicks(t)
		time.Sleep(time.Second) // the time over which the load is measured
		if free, all := cpuTicks(t); (free-freeBefore)/(all-allBefore)*float64(cpus) >= 0.5 {
			break
		}
	}
	runningLabs.Add(1)
	return func() { runningLabs.Add(-1) }
}

// cpuTicks returns the time of all CPUs, and the part in which they were idle or ran programs of low priority.
func cpuTicks(t *testing.T) (free, all float64) {
	t.Helper()
	var user, nice, system, idle, iowait float64
	if _, err := fmt.Sscanf(filetest.Read(t, "/proc/stat"), "cpu %f %f %f %f %f", &user, &nice, &system, &idle, &iowait); err != nil {
		t.Fatalf("/proc/stat: %v", err)
	}
	free = nice + idle + iowait
	return free, free + user + system
}
