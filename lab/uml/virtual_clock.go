package uml

import (
	"fmt"
	"os"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// virtualSuffix ends the release of the kernel that lab/virtual-kernel builds. Its clock only advances for system calls and page faults,
// and jumps to the next timer when all processes wait.
const virtualSuffix = "-virtual"

// envCallCost sets how much virtual time a system call or a page fault takes, and thus the speed of the machine.
const envCallCost = "DROVER_UML_CALL_COST"

const (
	defaultCallCost = 2 * time.Microsecond
	minCallCost     = 100 * time.Nanosecond // without a cost, no race would have a window
	maxCallCost     = time.Millisecond
)

// OnVirtualClock reports whether this process runs in a guest whose clock is independent of the host's load.
func OnVirtualClock() bool {
	var name unix.Utsname
	inGuest := os.Getenv(envJob) != ""
	return inGuest && unix.Uname(&name) == nil && strings.HasSuffix(unix.ByteSliceToString(name.Release[:]), virtualSuffix)
}

func (k Kernel) hasVirtualClock() bool { return strings.HasSuffix(k.Release, virtualSuffix) }

// clockWords returns the words of the kernel command line that select the clock.
func (k Kernel) clockWords(o *Options) ([]string, error) {
	if !k.hasVirtualClock() {
		return nil, nil
	}
	if waitsForHost := o.Interactive || o.Line != nil || o.Tap != ""; waitsForHost {
		return nil, fmt.Errorf("kernel %s has a virtual clock, which does not wait for a terminal, a browser or a tap device; "+
			"set DROVER_UML to the directory of Debian's kernel", k.Release)
	}
	cost := defaultCallCost
	if text := os.Getenv(envCallCost); text != "" {
		var err error
		cost, err = time.ParseDuration(text)
		if err != nil || cost < minCallCost || cost > maxCallCost {
			return nil, fmt.Errorf("%s (%q) must be a duration between %s and %s, such as 30us", envCallCost, text, minCallCost, maxCallCost)
		}
	}
	// Only in seccomp mode does the kernel interrupt a process that spins, which would stop the clock forever.
	return []string{"seccomp=on", "time-travel=inf-cpu", fmt.Sprint("tt_cost=", cost.Nanoseconds()), "tt_vdso"}, nil
}
