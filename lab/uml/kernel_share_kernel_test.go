//go:build kernel

package uml

import (
	"os/exec"
	"testing"
	"time"
)

// A process in the root cgroup has the weight of a kernel thread. A process with the nice value -20 has about 90 times that weight.
//
//test:essential
func TestPreferredProgramsShareCPUWithKernel(t *testing.T) {
	if err := ShareCPUWithKernel(); err != nil {
		t.Fatal(err)
	}
	outside := exec.CommandContext(t.Context(), "sh", "-ec",
		"mount -t cgroup2 none $0; echo 0 >$0/cgroup.procs; umount $0; echo; while :; do :; done", t.TempDir())
	ready, err := outside.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := outside.Start(); err != nil {
		t.Fatal(err)
	}
	if _, err := ready.Read(make([]byte, 1)); err != nil {
		t.Fatalf("failed to enter the root cgroup: %v", err)
	}
	inside := exec.CommandContext(t.Context(), "nice", "-n", "-20", "sh", "-c", "ulimit -t 1; while :; do :; done")
	_ = inside.Run() // its limit ends it
	_ = outside.Process.Kill()
	_ = outside.Wait()
	used := func(c *exec.Cmd) time.Duration { return c.ProcessState.UserTime() + c.ProcessState.SystemTime() }
	if used(inside) < time.Second/2 || used(outside) < used(inside)/4 {
		t.Errorf("CPU time: %v outside the cgroup, %v inside", used(outside), used(inside))
	}
}
