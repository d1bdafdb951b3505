// Package events stores the events of a director for drover events, and sends notifications for them.
package events

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/drover-lb/drover/api/routes"
	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/conf/notifyconf"
	"github.com/drover-lb/drover/internal/notify"
	"github.com/drover-lb/drover/internal/wakeup"
)

// Log stores events for `drover events`. Its methods may be called from any goroutine and do not
// block.
type Log struct {
	log     *slog.Logger
	repeats repeats
	outbox  *wakeup.Queue[outgoing] // the events that are worth a notification, for [Notifications]

	journal  *journal // nil if events are not saved; used only by Save
	stored   *routes.EventLog
	mu       sync.Mutex             // keeps notifications in the order of their events, and guards the maps
	warnings map[string]time.Time   // see [Log.LastWarning]
	warned   map[[2]string]bool     // see [Log.Warned]
	excused  map[[2]string]*excused // by service and real server
	roles    chan struct{}          // capacity 1
}

// outgoing is an event with its number in the log.
type outgoing struct {
	notify.Event
	seq uint64
}

// NewLog returns a log that does not save its events.
func NewLog(log *slog.Logger) *Log {
	return &Log{log: log, repeats: repeats{log: log, bursts: make(map[string]*burst)}, stored: routes.NewEventLog(),
		warned: make(map[[2]string]bool), warnings: make(map[string]time.Time), roles: make(chan struct{}, 1),
		excused: make(map[[2]string]*excused), outbox: wakeup.NewQueue[outgoing]()}
}

// Add stores and logs an event, and sends notifications.
func (e *Log) Add(level slog.Level, kind, format string, args ...any) {
	e.Put(notify.Event{Level: level, Kind: kind, Text: fmt.Sprintf(format, args...)}, true)
}

// Put is like [Log.Send], but sends notifications only if send is set.
func (e *Log) Put(x notify.Event, send bool) {
	level := x.Level
	ofServer := x.Kind == notifyconf.Health && x.Service != "" && x.State != ""
	if ofServer && e.repeats.omits(&x) {
		level = slog.LevelDebug
	}
	e.log.Log(context.Background(), level, x.Text, "event", x.Kind)
	e.mu.Lock()
	defer e.mu.Unlock()
	entry := e.stored.Add(admin.Event{Kind: x.Kind, Level: notify.LevelWord(x.Level), Text: x.Text,
		Group: x.Group, Service: x.Service, Server: x.Server, State: x.State, Sink: x.Sink})
	x.Time = entry.When
	e.remember(&x)
	if send {
		e.outbox.Put(outgoing{x, entry.Seq})
	}
}

// maxWarned limits the real servers that [Log.Warned] remembers, because those that are removed while they are down stay.
const maxWarned = 1 << 17

// remember records what the watcher of the verdict needs to know about an event. The caller holds mu.
func (e *Log) remember(x *notify.Event) {
	if x.Level >= slog.LevelWarn {
		e.warnings[x.Kind] = x.Time
	}
	switch key := [2]string{x.Service, x.Server}; {
	case x.Kind == notifyconf.Role:
		wakeup.Signal(e.roles)
	case x.Kind != notifyconf.Health || x.State == "":
	case x.Level < slog.LevelWarn:
		delete(e.warned, key)
	default:
		if len(e.warned) == maxWarned {
			clear(e.warned)
		}
		e.warned[key] = true
	}
}

// Warned reports whether the last event about the health of a real server was a warning, or becomes one after planned work.
func (e *Log) Warned(service, server string) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	key := [2]string{service, server}
	return e.warned[key] || e.excused[key] != nil
}

// LastWarning returns the time of the last warning or error of a kind; zero if there was none.
func (e *Log) LastWarning(kind string) time.Time {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.warnings[kind]
}

// RoleChanged returns a channel for one receiver, which gets a value after events about the role of this director.
func (e *Log) RoleChanged() <-chan struct{} { return e.roles }

// After is like [routes.EventLog.After].
func (e *Log) After(ctx context.Context, seq uint64) []admin.Event { return e.stored.After(ctx, seq) }

// All returns the stored events, oldest first.
func (e *Log) All() []admin.Event { return e.stored.All() }

// Drained adds an event for the progress of a drain.
func (e *Log) Drained(d health.Event) {
	e.putServer(notifyconf.Drain, d.Text, d, true)
}

// Health adds an event for a change of a real server's health or weight. The first result after the start
// sends no notification if the server is up. A server that is down on purpose causes no warning.
func (e *Log) Health(h health.Event, expectsDown ExpectsDown) {
	kind := notifyconf.Health
	if h.Weight {
		kind = notifyconf.Weights
	}
	send := h.Bad || !h.First
	if e.excuse(&h, expectsDown) {
		h.Bad = false
	}
	e.putServer(kind, h.String(), h, send)
}

func (e *Log) putServer(kind, text string, h health.Event, send bool) {
	level := slog.LevelInfo
	if h.Bad {
		level = slog.LevelWarn
	}
	e.Put(notify.Event{Level: level, Kind: kind, Service: h.Service, Server: h.Server, State: h.State, Text: text}, send)
}

// Send is like Add, for an event with affected objects.
func (e *Log) Send(x notify.Event) { e.Put(x, true) }

// sinkProblem adds an event for a sink that loses events, or works again.
func (e *Log) sinkProblem(level slog.Level, name, text string) {
	e.Put(notify.Event{Level: level, Kind: notifyconf.Notify, Sink: name, Text: text}, true)
}
