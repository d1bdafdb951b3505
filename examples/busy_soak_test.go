//go:build lab && soak

package examples

import (
	"bufio"
	"context"
	"os/exec"
	"strings"
	"sync"
	"testing"

	"github.com/drover-lb/drover/lab/uml"
)

// The clients of a lab have the highest priority, but leave CPU time to its other programs if the machine becomes busy during the run.
//
//test:soak-scenarios
func TestMachineBecomesBusy(t *testing.T) {
	var loops sync.WaitGroup
	defer loops.Wait()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	cmd := exec.CommandContext(ctx, drover(t), "lab", "run", "--kernel", "uml", "two-groups")
	pipe, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	cmd.Stderr = cmd.Stdout
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	for lines := bufio.NewScanner(pipe); lines.Scan(); {
		out.WriteString(lines.Text() + "\n")
		if strings.Contains(lines.Text(), "start web1/drover") { // the lab has measured the idle machine
			loops.Go(func() { _ = uml.KeepBusy(ctx, 2, uml.MaxBusy) })
		}
	}
	if err := cmd.Wait(); err != nil {
		t.Fatalf("%v\n%s", err, &out)
	}
	if !strings.Contains(out.String(), "times fewer requests") {
		t.Skipf("this machine is too fast to be overloaded by the loops:\n%s", &out)
	}
}
