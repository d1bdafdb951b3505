package director

import (
	"fmt"
	"log/slog"

	"github.com/drover-lb/drover/internal/notify"
)

// events handles events. It may be called from any goroutine and does not block.
type events func(notify.Event)

// add reports an event with a formatted text.
func (e events) add(level slog.Level, kind, format string, args ...any) {
	e(notify.Event{Level: level, Kind: kind, Text: fmt.Sprintf(format, args...)})
}

// of returns a function that reports events of one kind.
func (e events) of(kind string) func(level slog.Level, format string, args ...any) {
	return func(level slog.Level, format string, args ...any) { e.add(level, kind, format, args...) }
}
