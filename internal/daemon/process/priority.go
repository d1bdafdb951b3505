package process

import (
	"fmt"
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

// Niceness is the niceness of a daemon that takes part in an election: a lease must not expire because a backup runs.
const Niceness = -15

// RaisePriority sets [Niceness] for every thread of this process, which new threads inherit
// (setpriority(2), "C library/kernel differences": each thread has its own). It needs CAP_SYS_NICE.
//
// If the scheduler distributes CPU time among sessions first (sched(7), autogroup), niceness counts only within a session. Therefore a
// process with its own session sets it for the session, too. Between control groups, CPUWeight= of the unit decides.
func RaisePriority() error {
	tasks, err := os.ReadDir("/proc/self/task")
	if err != nil {
		return fmt.Errorf("failed to list the threads: %w", err)
	}
	for _, t := range tasks {
		id, err := strconv.Atoi(t.Name())
		if err != nil {
			continue
		}
		if err := unix.Setpriority(unix.PRIO_PROCESS, id, Niceness); err != nil && err != unix.ESRCH {
			return fmt.Errorf("failed to raise the priority: %w (needs CAP_SYS_NICE)", err)
		}
	}
	if sid, err := unix.Getsid(0); err == nil && sid == os.Getpid() {
		// Kernels without autogroups lack this file. An error is ignored, because the priority of the threads is set.
		_ = os.WriteFile("/proc/self/autogroup", strconv.AppendInt(nil, Niceness, 10), 0)
	}
	return nil
}
