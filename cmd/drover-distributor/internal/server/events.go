package server

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/drover-lb/drover/cmd/internal/api"
	"github.com/drover-lb/drover/distributor/balance"
)

// maxEvents is the number of stored events.
const maxEvents = 1000

// eventLog stores events for drover events and the page. Its methods are safe for concurrent use.
type eventLog struct {
	mu      sync.Mutex // guards the following fields
	list    []api.Event
	last    uint64
	changed chan struct{} // closed when an event is added
}

func newEventLog() *eventLog { return &eventLog{changed: make(chan struct{})} }

// restore continues the log of the previous process.
func (l *eventLog) restore(list []api.Event) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.list = list; len(list) > 0 {
		l.last = list[len(list)-1].Seq
	}
}

func (l *eventLog) add(e api.Event) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.last++
	e.Seq, e.When = l.last, time.Now()
	l.list = append(l.list[max(len(l.list)+1-maxEvents, 0):], e)
	close(l.changed)
	l.changed = make(chan struct{})
}

// since returns the events with a higher number. A number that no event has reached is from before a restart, and selects all.
func (l *eventLog) since(seq uint64) []api.Event {
	l.mu.Lock()
	defer l.mu.Unlock()
	if seq > l.last {
		seq = 0
	}
	return slices.DeleteFunc(append([]api.Event{}, l.list...), func(e api.Event) bool { return e.Seq <= seq })
}

// await is like since, but waits for an event until ctx ends.
func (l *eventLog) await(ctx context.Context, seq uint64) []api.Event {
	l.mu.Lock()
	changed := l.changed
	l.mu.Unlock()
	if out := l.since(seq); len(out) > 0 {
		return out
	}
	select {
	case <-changed:
	case <-ctx.Done():
	}
	return l.since(seq)
}

// publishState updates the warnings, and adds events for the real servers whose state has changed.
func (s *site) publishState() {
	s.reporter.warnings.Store(new(s.problems()))
	states := map[[2]string]string{}
	for _, p := range s.reporter.pools() {
		for i := range p.Servers {
			x, key := &p.Servers[i], [2]string{p.Name, p.Servers[i].Name}
			states[key] = x.State
			if x.Drained && x.Active == 0 {
				states[key] = api.Drained
			}
			if e, ok := eventOf(x, s.states[key], states[key]); ok {
				e.Service, e.Server, e.Text = p.Name, x.Name, p.Name+"/"+x.Name+e.Text
				s.events.add(e)
			}
		}
	}
	s.states = states
}

// eventOf returns the event for a change of a server's state. before is "" for a new server. The text lacks its subject.
func eventOf(x *balance.ServerStatus, before, now string) (api.Event, bool) {
	switch {
	case before == now:
	case now == "down":
		return api.Event{Kind: "health", Level: "warn", State: "down", Text: " is down: " + x.Reason}, true
	case now == "failed":
		return api.Event{Kind: "health", Level: "warn", State: "down", Text: " is ejected after failed requests"}, true
	case now == "up" && (before == "down" || before == "failed"):
		return api.Event{Kind: "health", Level: "info", State: "up", Text: " is up"}, true
	case now == api.Drained && before != "":
		return api.Event{Kind: "drain", Level: "info", State: api.Drained, Text: " is drained"}, true
	}
	return api.Event{}, false
}
