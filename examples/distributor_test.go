//go:build lab

package examples

import (
	"bufio"
	"context"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// The five commands in the distributor's manual start a working distributor, with no other programs than it and curl.
func TestDistributorInFiveLines(t *testing.T) {
	t.Parallel()
	page := filetest.Read(t, "../docs/distributor.md")
	_, text, _ := strings.Cut(page, "In five lines")
	_, text, _ = strings.Cut(text, "\n\n")
	text, _, _ = strings.Cut(text, "\n\n")
	if n := strings.Count(text, "\n") + 1; n != 5 {
		t.Fatalf("%d lines:\n%s", n, text)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "/bin/sh", "-c", text)
	cmd.Dir = t.TempDir()
	curl, err := exec.LookPath("curl")
	if err != nil {
		t.Fatal(err)
	}
	programs := t.TempDir()
	for _, program := range []string{curl, filepath.Join(filepath.Dir(drover(t)), "drover-distributor")} {
		if err := os.Symlink(program, filepath.Join(programs, filepath.Base(program))); err != nil {
			t.Fatal(err)
		}
	}
	cmd.Env = []string{"PATH=" + programs}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	var errs strings.Builder
	cmd.Stderr, cmd.WaitDelay = &errs, 5*time.Second
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	good := false
	for lines := bufio.NewScanner(out); !good && lines.Scan(); {
		good = lines.Text() == "hello from the pool"
	}
	if err := syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM); err != nil { // the shell, and what it has started
		t.Error(err)
	}
	_, _ = io.Copy(io.Discard, out)
	_ = cmd.Wait()
	if !good {
		t.Errorf("curl printed no response\n%s", errs.String())
	}
}
