package program

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// A program of a daemon that goes first has the priority of any other, and so has what it starts.
func TestNoPriority(t *testing.T) {
	if os.Getenv("DROVER_TEST_PRIORITY") != "" { // as a daemon does
		tasks, err := os.ReadDir("/proc/self/task")
		if err != nil {
			t.Fatal(err)
		}
		for _, x := range tasks {
			id, err := strconv.Atoi(x.Name())
			if err != nil {
				t.Fatal(err)
			}
			if err := unix.Setpriority(unix.PRIO_PROCESS, id, -15); err != nil && err != unix.ESRCH {
				t.Skip("needs CAP_SYS_NICE: ", err)
			}
		}
		if err := os.WriteFile("/proc/self/oom_score_adj", []byte("-900"), 0); err != nil {
			t.Log("the score is unchanged because CAP_SYS_RESOURCE is missing: ", err)
		}
	} else {
		cmd := exec.Command(os.Args[0], "-test.run=^TestNoPriority$", "-test.v")
		cmd.Env = append(os.Environ(), "DROVER_TEST_PRIORITY=1")
		out, err := cmd.CombinedOutput()
		t.Logf("%s", out)
		if err != nil {
			t.Fatal(err)
		}
		return
	}
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	const look = `sleep 0.2; sh -c 'echo $(nice) $(cat /proc/self/oom_score_adj)'`
	c := New(ctx, nil, nil, "/bin/sh", "-c", look)
	if err := c.Run(); err != nil {
		t.Fatal(err)
	}
	var nice, score int
	if _, err := fmt.Sscan(c.Words(), &nice, &score); err != nil || nice != 0 || score != 0 {
		t.Errorf("a program has niceness and OOM score %q, want 0 0", c.Words())
	}
}
