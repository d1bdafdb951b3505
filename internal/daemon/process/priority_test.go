package process

import (
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// If the test binary was started for that, it raises its own priority and prints the result.
func init() {
	if os.Getenv("DROVER_TEST_PRIORITY") == "" {
		return
	}
	if err := RaisePriority(); err != nil {
		fmt.Print(err)
		os.Exit(1)
	}
	tasks, err := os.ReadDir("/proc/self/task")
	if err != nil {
		fmt.Print(err)
		os.Exit(2)
	}
	for _, t := range tasks {
		id, _ := strconv.Atoi(t.Name())
		raw, err := unix.Getpriority(unix.PRIO_PROCESS, id) // the system call returns 20 minus the niceness
		if err != nil || 20-raw != Niceness {
			fmt.Printf("thread %d: niceness %d, %v", id, 20-raw, err)
			os.Exit(2)
		}
	}
	sid, err := unix.Getsid(0)
	group, _ := os.ReadFile("/proc/self/autogroup") // not every kernel has autogroups
	if want := fmt.Sprintf(" nice %d\n", Niceness); err == nil && sid == os.Getpid() && len(group) > 0 && !strings.HasSuffix(string(group), want) {
		fmt.Printf("autogroup %q, want%s", group, want)
		os.Exit(2)
	}
	os.Exit(0)
}

func TestRaisePriority(t *testing.T) {
	exe, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), exe)
	cmd.Env = append(os.Environ(), "DROVER_TEST_PRIORITY=1")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // as systemd starts it
	out, err := cmd.CombinedOutput()
	switch cmd.ProcessState.ExitCode() {
	case 0:
	case 1:
		if got := string(out); !strings.HasPrefix(got, "failed to raise the priority: ") || !strings.HasSuffix(got, "(needs CAP_SYS_NICE)") {
			t.Errorf("failed with %q", got)
		}
	default:
		t.Errorf("%v: %s", err, out)
	}
}
