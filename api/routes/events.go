package routes

import (
	"context"
	"net/http"
	"sort"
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
	mu sync.Mutex // guards the following fields
	// ofServers has the events about services and real servers, and others the rest, both oldest first. Many of the former may arrive at
	// once, so they are removed first while they are more than half of all: events about the daemon itself stay available.
	ofServers, others []admin.Event
	last              uint64
	changed           chan struct{} // closed when an event is added
}

// NewEventLog returns an empty log.
func NewEventLog() *EventLog { return &EventLog{changed: make(chan struct{})} }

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
	l.ofServers, l.others = nil, nil
	for i := range list {
		l.store(&list[i])
	}
}

func (l *EventLog) store(e *admin.Event) {
	switch {
	case len(l.ofServers)+len(l.others) < maxEvents:
	case len(l.ofServers) > maxEvents/2, startsEarlier(l.ofServers, l.others):
		l.ofServers = l.ofServers[1:]
	default:
		l.others = l.others[1:]
	}
	if e.Service != "" || e.Server != "" {
		l.ofServers = append(l.ofServers, *e)
	} else {
		l.others = append(l.others, *e)
	}
	l.last = e.Seq
}

// startsEarlier reports whether a has the oldest event of two lists.
func startsEarlier(a, b []admin.Event) bool {
	return len(a) > 0 && (len(b) == 0 || a[0].Seq < b[0].Seq)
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
	a, b := newerThan(l.ofServers, seq), newerThan(l.others, seq)
	out := make([]admin.Event, len(a)+len(b))
	for i := range out {
		if startsEarlier(a, b) {
			out[i], a = a[0], a[1:]
		} else {
			out[i], b = b[0], b[1:]
		}
	}
	return out, seq, l.changed
}

func newerThan(list []admin.Event, seq uint64) []admin.Event {
	return list[sort.Search(len(list), func(i int) bool { return list[i].Seq > seq }):]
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
