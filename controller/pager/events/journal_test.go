package events

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/polltest"
	"github.com/drover-lb/drover/internal/testutil/runtest"
)

func restored(dir string) *Log {
	l := Open(slog.New(slog.DiscardHandler), dir)
	return l
}

func TestEventsSurviveARestart(t *testing.T) {
	dir := t.TempDir()
	first := restored(dir)
	stop := runtest.Start(t, first.Save)
	for i, text := range []string{"replaces the file", "is appended"} {
		first.Add(slog.LevelInfo, "role", "%s", text)
		polltest.Until(t, "the event is saved without a shutdown", func() bool { return len(restored(dir).All()) == i+1 })
	}
	stop()
	path := filepath.Join(dir, journalFile)
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, append(text, `{"seq":3,"te`...), 0o600); err != nil {
		t.Fatal(err)
	}

	second := restored(dir)
	runtest.Start(t, second.Save)
	second.Add(slog.LevelInfo, "role", "follows a damaged line")
	polltest.Until(t, "the numbers continue", func() bool {
		list := restored(dir).All()
		return len(list) == 3 && list[1].Text == "is appended" && list[2].Seq == 3
	})
}

//test:heavy
func TestJournalIsBounded(t *testing.T) {
	l := restored(t.TempDir())
	for range 5000 {
		l.Add(slog.LevelInfo, "health", "%s", strings.Repeat("x", 200))
		if err := l.journal.write(l.After(t.Context(), l.journal.written), l.All); err != nil {
			t.Fatal(err)
		}
	}
	if st, err := os.Stat(l.journal.path); err != nil || st.Size() > 2*maxAppended {
		t.Errorf("got %v, %v", st, err)
	}
}
