package events

import (
	"log/slog"
	"maps"
	"slices"

	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/internal/conf/notifyconf"
	"github.com/drover-lb/drover/internal/notify"
)

// ExpectsDown reports whether planned work explains that a real server of a service is down. known is false if the service no longer has
// that server. It must not block.
type ExpectsDown func(service, server string) (expected, known bool)

// excuse reports whether an event is about a real server that is down on purpose, and keeps it for [Log.WarnOverdue].
func (e *Log) excuse(h *health.Event, expectsDown ExpectsDown) (expected bool) {
	if h.Weight || h.State == "" {
		return false
	}
	if h.Bad {
		expected, _ = expectsDown(h.Service, h.Server)
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	key := [2]string{h.Service, h.Server}
	delete(e.excused, key)
	if expected {
		e.excused[key] = &excused{event: *h}
	}
	return expected
}

// excused is a real server that went down on purpose.
type excused struct {
	event   health.Event
	overdue bool // at the last call of WarnOverdue
}

// WarnOverdue adds the warnings for real servers that are still down although their planned work has ended. A server has until the second
// call to pass its checks, since a deployment may undrain it as soon as it has started. It reports whether that call is due. Only one
// goroutine may call it.
func (e *Log) WarnOverdue(expectsDown ExpectsDown) (pending bool) {
	e.mu.Lock()
	list := slices.Collect(maps.Values(e.excused))
	e.mu.Unlock()
	for _, x := range list {
		h := &x.event
		expected, known := expectsDown(h.Service, h.Server)
		confirmed := x.overdue
		x.overdue = !expected
		if expected || (known && !confirmed) {
			pending = pending || x.overdue
			continue
		}
		if e.forget(x) && known {
			e.Put(notify.Event{Level: slog.LevelWarn, Kind: notifyconf.Health, Service: h.Service, Server: h.Server, State: h.State,
				Text: h.String()}, true)
		}
	}
	return pending
}

// forget removes a real server from those that are down on purpose. It returns false if the server has had another event since.
func (e *Log) forget(x *excused) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	key := [2]string{x.event.Service, x.event.Server}
	if e.excused[key] != x {
		return false
	}
	delete(e.excused, key)
	return true
}
