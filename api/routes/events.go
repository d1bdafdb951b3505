package routes

import (
	"context"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/internal/admin"
)

const (
	// maxEvents is the number of stored events.
	maxEvents = 1000
	// maxEventWait limits how long a request waits for events.
	maxEventWait = 20 * time.Second
)

// EventLog stores the events of a daemon. Its methods are safe for concurrent use.
type EventLog struct {
	mu   sync.Mutex // guards the following fields
	list []admin.Event
	// serverEvents is the number of events about services and real servers. Many may arrive at once, so the oldest of them are removed first
	// while they are more than half of all: events about the daemon itself stay available.
	serverEvents int
	last         uint64
	changed      chan struct{} // closed when an event is added
}

// NewEventLog returns an empty log.
func NewEventLog() *EventLog { return &EventLog{changed: make(chan struct{})} }

// aboutServer reports whether an event is about a service or a real server.
func aboutServer(e admin.Event) bool { return e.Service != "" || e.Server != "" }

// Add stores an event, and returns it with its number and time. It does not block.
func (l *EventLog) Add(e admin.Event) admin.Event {
	l.mu.Lock()
	defer l.mu.Unlock()
	e.Seq, e.When = l.last+1, time.Now()
	l.store(&e)
	close(l.changed)
	l.changed = make(chan struct{})
	return e
}

// Restore adopts the events of the previous process, and continues their numbers.
func (l *EventLog) Restore(list []admin.Event) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.list, l.serverEvents = nil, 0
	for i := range list {
		l.store(&list[i])
	}
}

func (l *EventLog) store(e *admin.Event) {
	if len(l.list) == maxEvents {
		i := 0
		if l.serverEvents > maxEvents/2 {
			i = slices.IndexFunc(l.list, aboutServer)
		}
		if aboutServer(l.list[i]) {
			l.serverEvents--
		}
		l.list = slices.Delete(l.list, i, i+1)
	}
	if aboutServer(*e) {
		l.serverEvents++
	}
	l.list, l.last = append(l.list, *e), e.Seq
}

// All returns the stored events, oldest first.
func (l *EventLog) All() []admin.Event {
	out, _, _ := l.since(0)
	return out
}

// After returns the events with a higher number. If there are none, it waits for one until ctx ends. A number that no event has reached is
// from before a restart, and selects all events.
func (l *EventLog) After(ctx context.Context, seq uint64) []admin.Event {
	out, seq, changed := l.since(seq)
	if len(out) > 0 {
		return out
	}
	select {
	case <-changed:
		out, _, _ = l.since(seq)
	case <-ctx.Done():
	}
	return out
}

func (l *EventLog) since(seq uint64) (_ []admin.Event, start uint64, changed <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if seq > l.last {
		seq = 0
	}
	return slices.DeleteFunc(append([]admin.Event{}, l.list...), func(e admin.Event) bool { return e.Seq <= seq }), seq, l.changed
}

// Events returns the route of an event log. after is like [EventLog.After].
func Events(after func(ctx context.Context, seq uint64) []admin.Event) Route {
	serve := func(ctx context.Context, r *http.Request) ([]admin.Event, error) {
		seq, err := strconv.ParseUint(r.FormValue("after"), 10, 64)
		if err != nil && r.FormValue("after") != "" {
			return nil, admin.Refuse(http.StatusBadRequest, "after: %v", err)
		}
		wait, err := time.ParseDuration(r.FormValue("wait"))
		if r.FormValue("wait") != "" && (err != nil || wait < 0 || wait > maxEventWait) {
			return nil, admin.Refuse(http.StatusBadRequest, "wait (%q) must be between 0s and %s", r.FormValue("wait"), maxEventWait)
		}
		ctx, cancel := context.WithTimeout(ctx, wait)
		defer cancel()
		return after(ctx, seq), nil
	}
	return Route{Roles: Viewers, Handler: WithQuery(api.GetEvents, serve),
		Doc: "List the events of this daemon, oldest first",
		Query: map[string]string{
			"after": "Only the events whose seq is greater. Each daemon has its own sequence, which restarts with it.",
			"wait":  "If there are none, wait for up to this duration, such as 10s. At most 20s.",
		}}
}
