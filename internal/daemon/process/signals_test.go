package process

import (
	"errors"
	"log/slog"
	"os"
	"os/exec"
	"syscall"
	"testing"
)

func TestBrokenPipeOnlyEndsScripts(t *testing.T) {
	if os.Getenv("DROVER_TEST_SIGPIPE") != "" {
		ctx, stop := Signals(slog.New(slog.DiscardHandler), 1)
		defer stop()
		if _, err := os.Stderr.WriteString("log"); !errors.Is(err, syscall.EPIPE) {
			t.Errorf("a write to the log returned %v", err)
		}
		if exec.CommandContext(ctx, "sh", "-c", "kill -PIPE $$").Run() == nil {
			t.Error("a script ignores SIGPIPE")
		}
		return
	}
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	r.Close()
	defer w.Close()
	daemon := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	daemon.Env, daemon.Stderr = append(os.Environ(), "DROVER_TEST_SIGPIPE=1"), w
	if out, err := daemon.Output(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
}
