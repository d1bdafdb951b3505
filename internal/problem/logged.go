package problem

import (
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"
)

// recorder is a log handler that carries the open faults of a process. Loggers that are derived from it share them.
type recorder struct {
	slog.Handler
	mu   *sync.Mutex        // guards open
	open map[string]Problem // by text
}

// WithAttrs implements [slog.Handler].
func (r recorder) WithAttrs(attrs []slog.Attr) slog.Handler {
	return recorder{r.Handler.WithAttrs(attrs), r.mu, r.open}
}

// WithGroup implements [slog.Handler].
func (r recorder) WithGroup(name string) slog.Handler {
	return recorder{r.Handler.WithGroup(name), r.mu, r.open}
}

// Recording returns a logger that remembers the faults of [Kind.Log], so that any part of a daemon can add to its verdict.
func Recording(log *slog.Logger) *slog.Logger {
	return slog.New(recorder{log.Handler(), new(sync.Mutex), make(map[string]Problem)})
}

// Log reports the outcome of a task; the constant text describes its failure. An error is logged unless it is unchanged, and is a problem
// of this kind until a call without an error. A logger that is not from [Recording] only logs each error.
func (k *Kind) Log(log *slog.Logger, text string, err error) {
	r, recording := log.Handler().(recorder)
	switch {
	case recording && !r.update(k, text, err):
	case err != nil:
		log.Error(text, "error", err)
	case recording:
		log.Info("recovered", "was", text)
	}
}

func (r recorder) update(k *Kind, text string, err error) (changed bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	before, open := r.open[text]
	if err == nil {
		delete(r.open, text)
		return open
	}
	if !open {
		before.Since = time.Now()
	}
	r.open[text] = k.New(Details{Subject: text, Text: text, Cause: err.Error(), Since: before.Since})
	return before.Cause != err.Error()
}

// Logged returns the open faults of [Kind.Log] that have outlasted their grace period.
func Logged(log *slog.Logger) []Problem {
	r, recording := log.Handler().(recorder)
	if !recording {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return Lasting(slices.SortedFunc(maps.Values(r.open), ByText), time.Now())
}

// OnNode puts the name of their node before the texts of problems, for other nodes. It changes list.
func OnNode(node string, list []Problem) []Problem {
	for i := range list {
		list[i].Text = node + ": " + list[i].Text
	}
	return list
}
