// Package sysmon makes Go programs cheaper to run in user-mode Linux, for labs and tests.
package sysmon

import (
	"os"
	"strconv"
)

// Calm reduces unnecessary wake-ups of a Go program. While the program is active, a thread of its runtime (sysmon in runtime/proc.go)
// checks the others every 20 µs, for some rounds. In user-mode Linux, where system calls are slow, this is half of the CPU time of a
// program that serves a hundred clients per second, and all hosts of a lab share one CPU. So this thread may sleep up to 10 ms longer,
// which is its normal interval in a program that is busy for a longer time.
//
// The thread is the first one that a program starts, and the kernel lists threads in this order. Without permission, or if the program has
// ended, Calm does nothing.
func Calm(pid int) {
	dir, err := os.Open("/proc/" + strconv.Itoa(pid) + "/task")
	if err != nil {
		return
	}
	defer dir.Close()
	if threads, err := dir.Readdirnames(2); err == nil && len(threads) == 2 {
		// Only for this thread (proc(5), /proc/pid/timerslack_ns).
		_ = os.WriteFile("/proc/"+threads[1]+"/timerslack_ns", []byte("10000000"), 0)
	}
}
