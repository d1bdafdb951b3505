//go:build lab

package examples

import (
	"flag"
	"fmt"
	"maps"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// largeLabs need most of a CPU, so they do not share it.
var largeLabs = []string{"one-specification", "two-directors", "many-directors"}

// spareTime is the part of a CPU that its lab must leave for a second one to start there.
const spareTime = 0.4

var (
	nextLab  sync.Mutex // held by the test that starts the next lab
	guestsMu sync.Mutex
	guests   = map[int][]string{} // the labs that run on each CPU
)

// awaitCPU waits until a CPU has room for a lab, and reserves it until done is called. All hosts of a lab run on one CPU, and their
// daemons miss their timeouts if it is overloaded, even if the other CPUs are idle.
func awaitCPU(t *testing.T, lab string) (cpu int, done func()) {
	t.Helper()
	limit, err := strconv.Atoi(flag.Lookup("test.parallel").Value.String())
	if err != nil {
		t.Fatal(err)
	}
	nextLab.Lock()
	defer nextLab.Unlock()
	for ok := false; !ok; {
		free := freeTime(t)
		guestsMu.Lock()
		cpu, ok = chooseCPU(lab, guests, free, limit)
		if ok {
			guests[cpu] = append(guests[cpu], lab)
		}
		guestsMu.Unlock()
	}
	return cpu, func() {
		guestsMu.Lock()
		defer guestsMu.Unlock()
		i := slices.Index(guests[cpu], lab)
		guests[cpu] = slices.Delete(guests[cpu], i, i+1)
	}
}

// chooseCPU returns a CPU with room for a lab, unless limit labs are running. It prefers one without a lab, then the least busy one.
func chooseCPU(lab string, running map[int][]string, free map[int]float64, limit int) (best int, ok bool) {
	room := func(cpu int) float64 { return free[cpu] - float64(len(running[cpu])) }
	for _, cpu := range slices.Sorted(maps.Keys(free)) {
		others := running[cpu]
		limit -= len(others)
		shares := len(others) == 1 && free[cpu] >= spareTime && !slices.Contains(largeLabs, lab) && !slices.Contains(largeLabs, others[0])
		if (len(others) == 0 || shares) && (!ok || room(cpu) > room(best)) {
			best, ok = cpu, true
		}
	}
	return best, ok && limit > 0
}

// freeTime measures the part of its time in which each CPU of this process is idle or runs programs of low priority.
func freeTime(t *testing.T) map[int]float64 {
	t.Helper()
	var allowed unix.CPUSet
	if err := unix.SchedGetaffinity(0, &allowed); err != nil {
		t.Fatal(err)
	}
	before := cpuTicks(t)
	time.Sleep(500 * time.Millisecond) // the time over which the load is measured
	after := cpuTicks(t)
	free := map[int]float64{}
	for cpu := range len(allowed) * 64 {
		if allowed.IsSet(cpu) {
			free[cpu] = (after[cpu].free - before[cpu].free) / max(after[cpu].all-before[cpu].all, 1)
		}
	}
	return free
}

type ticks struct{ free, all float64 }

func cpuTicks(t *testing.T) map[int]ticks {
	t.Helper()
	out := map[int]ticks{}
	_, perCPU, _ := strings.Cut(filetest.Read(t, "/proc/stat"), "\n")
	for line := range strings.Lines(perCPU) {
		var cpu int
		var user, nice, system, idle, iowait float64
		if _, err := fmt.Sscanf(line, "cpu%d %f %f %f %f %f", &cpu, &user, &nice, &system, &idle, &iowait); err == nil {
			out[cpu] = ticks{nice + idle + iowait, user + nice + system + idle + iowait}
		}
	}
	return out
}

// runOn runs a command on one CPU.
func runOn(cpu int, cmd *exec.Cmd) error {
	result := make(chan error)
	go func() {
		runtime.LockOSThread() // never unlocked, so that only the command inherits the affinity of this thread
		var one unix.CPUSet
		one.Set(cpu)
		err := unix.SchedSetaffinity(0, &one)
		if err == nil {
			err = cmd.Run()
		}
		result <- err
	}()
	return <-result
}

func TestChooseCPU(t *testing.T) {
	const none = -1
	large := largeLabs[0]
	for name, c := range map[string]struct {
		lab, on0, on1 string
		free0, free1  float64
		limit, want   int
	}{
		"a busy machine":        {"a", "b", "", 0, 0, 4, 1},
		"a CPU without a lab":   {"a", "b", "", 0.9, 0.5, 4, 1},
		"the CPU with room":     {"a", "b", "c", 0.6, 0.1, 4, 0},
		"room only in total":    {"a", "b", "c", 0.3, 0.3, 4, none},
		"next to a large lab":   {"a", large, "c", 0.9, 0.5, 4, 1},
		"a large lab":           {large, "b", "c", 0.9, 0.9, 4, none},
		"two labs on each CPU":  {"a", "b c", "d e", 0.9, 0.9, 8, none},
		"the limit of the test": {"a", "b", "", 1, 1, 1, none},
	} {
		running := map[int][]string{0: strings.Fields(c.on0), 1: strings.Fields(c.on1)}
		cpu, ok := chooseCPU(c.lab, running, map[int]float64{0: c.free0, 1: c.free1}, c.limit)
		if ok != (c.want != none) || ok && cpu != c.want {
			t.Errorf("%s: CPU %d, %v; want %d", name, cpu, ok, c.want)
		}
	}
}
