package uml

import (
	"context"
	"fmt"
	"os"
	"strings"
	"syscall"
	"time"
)

// wakeInterval is the longest delay that a missed timer signal causes. It equals the tick of the kernel.
const wakeInterval = 10 * time.Millisecond

// missesTimerSignals reports whether a kernel is older than 5.11. If the signal of its timer arrives just before such a kernel becomes
// idle, the whole guest sleeps for a second, which is longer than a lease.
func missesTimerSignals(release string) bool {
	var major, minor int
	_, err := fmt.Sscanf(release, "%d.%d", &major, &minor)
	return err == nil && (major < 5 || major == 5 && minor < 11)
}

// keepAwake sends additional timer signals to a kernel until ctx ends. They do not change the guest's time, which comes from the host.
func keepAwake(ctx context.Context, kernel *os.Process) {
	t := time.NewTicker(wakeInterval)
	defer t.Stop()
	for handled := false; ctx.Err() == nil; <-t.C {
		handled = handled || handlesSignal(kernel.Pid, syscall.SIGALRM) // until then, the signal would kill it
		if handled {
			_ = kernel.Signal(syscall.SIGALRM) // fails once the kernel has exited
		}
	}
}

// handlesSignal reports whether a process has installed a handler for a signal.
func handlesSignal(pid int, signal syscall.Signal) bool {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return false
	}
	_, value, _ := strings.Cut(string(status), "\nSigCgt:")
	var caught uint64
	_, err = fmt.Sscanf(value, "%x", &caught)
	return err == nil && caught&(1<<(signal-1)) != 0
}
