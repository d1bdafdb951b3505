package process

import (
	"fmt"
	"log/slog"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// LockProgram keeps the mappings of the program file in memory, or logs why it cannot. The runtime cannot preempt a goroutine that waits
// for a page, so with a stalled disk, the next garbage collection would stop the whole process.
func LockProgram(log *slog.Logger) {
	if err := lockProgram(); err != nil {
		log.Warn("failed to lock the program in memory, so a stalled disk can freeze this process; it needs LimitMEMLOCK= or CAP_IPC_LOCK",
			"error", err)
	}
}

func lockProgram() error {
	program, err := os.Readlink("/proc/self/exe")
	if err != nil {
		return err
	}
	maps, err := os.ReadFile("/proc/self/maps")
	if err != nil {
		return err
	}
	var limit unix.Rlimit
	if unix.Getrlimit(unix.RLIMIT_MEMLOCK, &limit) == nil {
		limit.Cur = limit.Max
		_ = unix.Setrlimit(unix.RLIMIT_MEMLOCK, &limit) // mlock reports a limit that is too low
	}
	for line := range strings.Lines(string(maps)) {
		if !strings.HasSuffix(line, " "+program+"\n") {
			continue
		}
		var start, end uintptr
		if _, err := fmt.Sscanf(line, "%x-%x", &start, &end); err != nil {
			return err
		}
		if _, _, errno := unix.Syscall(unix.SYS_MLOCK, start, end-start, 0); errno != 0 {
			return errno
		}
	}
	return nil
}
