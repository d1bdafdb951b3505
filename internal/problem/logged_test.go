package problem

import (
	"io"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestLoggedFaultLastsUntilRecovery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var lines strings.Builder
		log := Recording(slog.New(slog.NewTextHandler(&lines, nil)))
		for i, step := range []struct {
			err         error
			open, lines int
		}{{nil, 0, 0}, {io.EOF, 0, 1}, {io.EOF, 1, 1}, {io.ErrShortWrite, 1, 2}, {nil, 0, 3}, {io.EOF, 0, 4}} {
			DaemonFault.Log(log.With("component", "disk"), "cannot write", step.err)
			if got := Logged(log); len(got) != step.open || strings.Count(lines.String(), "\n") != step.lines {
				t.Fatalf("step %d: problems %v, log:\n%s", i, got, &lines)
			}
			time.Sleep(DaemonFault.Grace)
		}
	})
}
