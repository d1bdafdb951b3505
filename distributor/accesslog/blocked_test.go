package accesslog

import (
	"log/slog"
	"os"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/runtest"
)

// Neither a reload nor the shutdown waits for standard output that no process reads.
func TestBlockedStandardOutput(t *testing.T) {
	unread, pipe, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer unread.Close()
	l := New(slog.New(slog.DiscardHandler))
	l.stdout = pipe
	stop := runtest.Start(t, l.Run)
	l.Open("-")
	for b := l.Buffer(); l.Dropped() == 0; {
		b.Add(request.Append(nil), &outcome)
	}
	l.Open("-")
	l.Open("-")
	stop()
}
