//go:build lab

package examples

import (
	"flag"
	"fmt"
	"runtime"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/filetest"
)

var (
	nextLab sync.Mutex // held by the test that starts the next lab
	// labPlaces applies -parallel to labs, because runExamples runs several in one parallel test.
	labPlaces = sync.OnceValue(func() chan struct{} {
		n, _ := strconv.Atoi(flag.Lookup("test.parallel").Value.String()) // package testing has validated it
		return make(chan struct{}, n)
	})
)

// awaitCPU waits until the machine has room for another lab, and returns a function to call at its end. One lab per CPU always runs. More
// only start while half a CPU is free, because the daemons of a lab miss their timeouts if they get too little CPU time.
func awaitCPU(t *testing.T) (done func()) {
	t.Helper()
	nextLab.Lock()
	defer nextLab.Unlock()
	labPlaces() <- struct{}{}
	for cpus := runtime.NumCPU(); len(labPlaces()) > cpus; {
		freeBefore, allBefore := cpuTicks(t)
		time.Sleep(time.Second) // the time over which the load is measured
		if free, all := cpuTicks(t); (free-freeBefore)/(all-allBefore)*float64(cpus) >= 0.5 {
			break
		}
	}
	return func() { <-labPlaces() }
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
