package incident

import (
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/drover-lb/drover/internal/notify"
)

const (
	// handoverDelay is how long a new sender waits for its predecessor to confirm a message.
	handoverDelay = 3 * time.Second
	// relayDelay is how long the first standby waits for the sender to deliver a message. The others wait twice as long.
	relayDelay = 15 * time.Second
	// requeueDelay is how soon a message is queued again that a sink has rejected, or that was too old for a retry.
	requeueDelay = 30 * time.Second
	// maxEndAge is how long an end is offered to a sink.
	maxEndAge = 24 * time.Hour
)

// Sinks are the recipients of incidents on this director.
type Sinks interface {
	// IncidentSinks returns the lowest level of each sink for incidents, by name.
	IncidentSinks() map[string]slog.Level
	// SendIncident queues an event for one sink.
	SendIncident(sink string, e notify.Event)
	// RetainIncidents passes the queued events of a sink to keep, and drops those for which it returns false.
	RetainIncidents(sink string, keep func(*notify.Event) bool)
}

// route is the way of the messages with one key to one sink.
type route struct{ sink, key string }

// progress is what this director has done on a route.
type progress struct {
	message int64     // the latest
	due     time.Time // when it is queued, unless it has been delivered or is in the queue
	// accepted is the last message that the sink has accepted from this director, with its time.
	accepted   incident
	acceptedAt time.Time
}

// courier delivers the messages of a ledger that a sink has not accepted from any director.
type courier struct {
	ledger *ledger
	sinks  Sinks
	routes map[route]*progress
}

func newCourier(l *ledger, s Sinks) *courier {
	return &courier{ledger: l, sinks: s, routes: make(map[route]*progress)}
}

// deliver queues the messages that are due, and reports whether any are still undelivered. delay returns how long this director leaves
// the messages of others to those before it.
func (c *courier) deliver(now time.Time, delay func(sink string) time.Duration) (busy bool) {
	sinks, list := c.sinks.IncidentSinks(), c.ledger.sorted()
	for _, name := range slices.Sorted(maps.Keys(sinks)) {
		queued := c.dropDelivered(name)
		busy = busy || len(queued) > 0
		for _, in := range list {
			if levels[in.Severity] < sinks[name] || !c.owes(name, in, now) {
				continue
			}
			busy = true
			p := c.progress(route{name, in.Key})
			if p.message != in.Message {
				p.message, p.due = in.Message, now
				if in.Author != c.ledger.self {
					p.due = now.Add(delay(name))
				}
			}
			if !queued[in.Message] && !now.Before(p.due) {
				c.send(name, in, now)
			}
		}
	}
	maps.DeleteFunc(c.routes, func(r route, _ *progress) bool { return c.ledger.incidents[r.key] == nil })
	return busy
}

func (c *courier) progress(r route) *progress {
	if c.routes[r] == nil {
		c.routes[r] = new(progress)
	}
	return c.routes[r]
}

// owes reports whether a sink needs the latest message of an incident.
func (c *courier) owes(sink string, in *incident, now time.Time) bool {
	switch {
	case in.Message == 0:
		return false
	case slices.Contains(in.Delivered, sink):
		return c.overtaken(sink, in)
	case in.IsOpen():
		return slices.Contains(c.ledger.sinks, sink)
	}
	return slices.Contains(in.Audience, sink) && now.Sub(in.Ended) <= maxEndAge
}

// overtaken reports whether a sink may have accepted an outdated state from this director after the latest one from another.
func (c *courier) overtaken(sink string, in *incident) bool {
	p := c.routes[route{sink, in.Key}]
	if p == nil || p.accepted.IsOpen() == in.IsOpen() {
		return false
	}
	return p.acceptedAt.After(time.UnixMilli(in.Message))
}

func (c *courier) send(sink string, in *incident, now time.Time) {
	c.progress(route{sink, in.Key}).due = now.Add(requeueDelay)
	c.sinks.SendIncident(sink, eventOf(in, now))
}

// dropDelivered removes the events from a queue that another director has delivered or superseded, and returns the other messages.
func (c *courier) dropDelivered(sink string) (queued map[int64]bool) {
	queued = make(map[int64]bool)
	c.sinks.RetainIncidents(sink, func(e *notify.Event) bool {
		sent, _ := e.Mark.(incident)
		in := c.ledger.incidents[e.Key]
		if in != nil && in.Message >= sent.Message && c.isSettled(sink, in) {
			return false
		}
		queued[sent.Message] = true
		return true
	})
	return queued
}

func (c *courier) isSettled(sink string, in *incident) bool {
	return slices.Contains(in.Delivered, sink) && !c.overtaken(sink, in)
}

// accepted records that a sink has accepted a message.
func (c *courier) accepted(sink string, sent incident, now time.Time) {
	p := c.progress(route{sink, sent.Key})
	p.accepted, p.acceptedAt = sent, now
	sent.Delivered, sent.Tentative = []string{sink}, false
	c.ledger.merge(sent, now)
}
