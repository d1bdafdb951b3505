package uml

import (
	"io"
	"math/rand/v2"
	"os"
	"runtime"
	"slices"

	"golang.org/x/sys/unix"
)

// onOneCPU calls start, and limits the started process to one CPU. The guest's kernel and processes run alternately. On one CPU this
// requires only a task switch; on two, an interrupt must wake the other one, which makes system calls of the guest three to four times
// slower if the host is a virtual machine. Concurrent guests are spread evenly over the CPUs. The CPU is reserved until claim is
// closed, which is nil if none was free.
func onOneCPU(start func() error) (claim io.Closer, err error) {
	// A new process inherits the CPU affinity of the thread that starts it.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	var all unix.CPUSet
	if unix.SchedGetaffinity(0, &all) != nil {
		return nil, start()
	}
	var cpus []int
	for cpu := range len(all) * 64 {
		if all.IsSet(cpu) {
			cpus = append(cpus, cpu)
		}
	}
	cpu, claim := claimCPU(cpus)
	var one unix.CPUSet
	one.Set(cpu)
	if unix.SchedSetaffinity(0, &one) == nil {
		defer func() { _ = unix.SchedSetaffinity(0, &all) }()
	}
	return claim, start()
}

// guestsPerCPU is the number of claims that each CPU has.
const guestsPerCPU = 8

// claimCPU returns a CPU with as few guests as possible. If there is no free claim, it returns a random CPU and nil.
//
// A claim is a lock on one byte of /dev/null, which labs share even if they have different users, network namespaces and temporary
// directories. The kernel releases it when the process ends.
func claimCPU(cpus []int) (int, io.Closer) {
	if null, err := os.OpenFile(os.DevNull, os.O_WRONLY, 0); err == nil {
		for place := range guestsPerCPU {
			for _, cpu := range slices.Backward(cpus) {
				lock := unix.Flock_t{Type: unix.F_WRLCK, Start: int64(cpu*guestsPerCPU + place), Len: 1}
				if unix.FcntlFlock(null.Fd(), unix.F_OFD_SETLK, &lock) == nil {
					return cpu, null
				}
			}
		}
		_ = null.Close() // nothing was written
	}
	return cpus[rand.IntN(len(cpus))], nil
}
