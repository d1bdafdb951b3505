package daemon

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/daemon/process"
)

func TestChangeWithSignalIsReadOnce(t *testing.T) {
	log, signals, reasons := slog.New(slog.DiscardHandler), make(chan struct{}, 1), make(chan string, 8)
	p := &Process{Config: filepath.Join(t.TempDir(), "file"), Log: log, Notifier: process.NewNotifier(log), Reload: signals}
	write := func(text string) {
		if err := os.WriteFile(p.Config, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	expect := func(want string, limit time.Duration) {
		t.Helper()
		got := ""
		select {
		case got = <-reasons:
		case <-time.After(limit):
		}
		if got != want {
			t.Fatalf("the reason of the reload is %q, want %q", got, want)
		}
	}
	write("a")
	signals <- struct{}{}
	go p.Follow(t.Context(), nil, func(why string, _ error) { reasons <- why }, process.Signature{})
	expect("SIGHUP", time.Minute)
	expect("", 500*time.Millisecond) // the watcher notices the file meanwhile
	signals <- struct{}{}            // the files that it refers to may have changed
	expect("SIGHUP", time.Minute)
	write("bb")
	expect("the file changed", time.Minute)
}

func TestTruncatedFileIsOnlyAppliedOnRequest(t *testing.T) {
	log, signals, refusals := slog.New(slog.DiscardHandler), make(chan struct{}, 1), make(chan error)
	p := &Process{Config: filepath.Join(t.TempDir(), "file"), Log: log, Notifier: process.NewNotifier(log), Reload: signals}
	for i, step := range []struct {
		text    string // "SIGHUP": the file stays
		refused bool
	}{
		{"a: 1\n", false},
		{"a: 1\nb:", true},
		{"a: 1\n  ", true},
		{"", true},
		{`{"a": 1}`, false},
		{"a: 2", true},
		{"SIGHUP", false},
		{"a: 3", false},
		{"a: 4\r\n", false},
		{"a: 5", true},
	} {
		if step.text == "SIGHUP" {
			signals <- struct{}{}
		} else if err := os.WriteFile(p.Config, []byte(step.text), 0o600); err != nil {
			t.Fatal(err)
		}
		if i == 0 {
			go p.Follow(t.Context(), nil, func(_ string, refusal error) { refusals <- refusal }, process.Signature{})
		}
		if err := <-refusals; (err != nil) != step.refused {
			t.Errorf("%q: got %v", step.text, err)
		}
	}
}
