package incident

import (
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
	// requeueDelay is how soon a message is queued again that has surely not arrived.
	requeueDelay = 30 * time.Second
	// maxEndAge is how long an end is offered to a sink.
	maxEndAge = 24 * time.Hour
	// maxHeld is how long an end waits while its problem is back. It must leave time to deliver it, or its alert stays open.
	maxHeld = maxEndAge / 2
	// maxHeldAtStart is how long an end waits for the first evaluation of a process.
	maxHeldAtStart = 30 * time.Second
)

// Sinks are the recipients of incidents on this director.
type Sinks interface {
	// IncidentSinks returns the sinks for incidents, by name.
	IncidentSinks() map[string]notify.Subscription
	// SendIncident queues an event for one sink.
	SendIncident(sink string, e notify.Event)
	// RetainIncidents passes the queued events of a sink to keep, and drops those for which it returns false.
	RetainIncidents(sink string, keep func(*notify.Event) bool)
}

// schedule decides when this director may send a message.
type schedule interface {
	// delay returns how long it leaves the latest message of an incident to other directors.
	delay(sink string, in *incident) time.Duration
	// turn returns how long it waits for the directors before it.
	turn(sink string) time.Duration
	// holds reports whether the latest message of an incident would mislead now.
	holds(in *incident, now time.Time) bool
}

// route is the way of the messages with one key to one sink.
type route struct{ sink, key string }

// progress is what this process has done on a route.
type progress struct {
	attempts
	acceptedAt time.Time // of any message
}

// attempts is about the latest message of a route.
type attempts struct {
	message int64
	seen    time.Time
	queued  time.Time // when it was last queued, unless that attempt was unconfirmed
	offered bool      // it has been queued
	backoff backoff
}

// courier delivers the messages of a ledger that the sinks of this director need.
type courier struct {
	ledger      *ledger
	sinks       Sinks
	routes      map[route]*progress
	unconfirmed map[string]streak // by sink
	// beginnings has those in the queues, by key, as the receipts that apply if this process is killed.
	beginnings map[string][]receipt
}

func newCourier(l *ledger, s Sinks) *courier {
	return &courier{ledger: l, sinks: s, routes: make(map[route]*progress), unconfirmed: make(map[string]streak)}
}

// deliver queues the messages that are due, and reports whether any are still undelivered.
func (c *courier) deliver(now time.Time, when schedule) (busy bool) {
	sinks, list := c.sinks.IncidentSinks(), c.ledger.sorted()
	c.beginnings = make(map[string][]receipt)
	for _, name := range slices.Sorted(maps.Keys(sinks)) {
		sink, queued := sinks[name], c.dropObsolete(name, now, when)
		busy = busy || len(queued) > 0
		for _, in := range list {
			hadItsAttempt := sink.Once && receiptOf(in, name, c.ledger.self).Tried >= in.Message
			if levels[in.Severity] < sink.Level || hadItsAttempt || !c.owes(name, in, now) {
				continue
			}
			busy = true
			p := c.progress(route{name, in.Key})
			if p.message != in.Message {
				p.attempts = attempts{message: in.Message, seen: now}
			}
			waits := queued[in.Message] || now.Sub(p.seen) < when.delay(name, in) || now.Sub(p.queued) < requeueDelay
			if !waits && !when.holds(in, now) && p.backoff.permits(in, now, sink.MayWork, when.turn(name)) {
				e := eventOf(in, now)
				e.Requeued, p.offered, p.queued = p.offered, true, now
				c.noteQueued(name, in)
				c.sinks.SendIncident(name, e)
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
	case in.Message == 0, !in.IsOpen() && now.Sub(in.Ended) > maxEndAge:
		return false
	case c.hasWrongState(sink, in):
		return true
	case slices.Contains(in.Delivered, sink):
		return false
	case in.IsOpen():
		return slices.Contains(c.ledger.sinks, sink)
	}
	return slices.Contains(in.Audience, sink)
}

// hasWrongState reports whether the last message from this director must be corrected, whatever others have delivered: it was a beginning
// that has ended since, or an end that may have arrived after the next beginning.
func (c *courier) hasWrongState(sink string, in *incident) bool {
	r := receiptOf(in, sink, c.ledger.self)
	if !in.IsOpen() {
		return r.NeedsEnd()
	}
	p := c.routes[route{sink, in.Key}]
	return !r.Open && p != nil && p.acceptedAt.After(time.UnixMilli(in.Message))
}

// dropObsolete removes the events from a queue that another director has delivered or superseded, and the ends that must wait again. It
// returns the other messages.
func (c *courier) dropObsolete(sink string, now time.Time, when schedule) (queued map[int64]bool) {
	queued = make(map[int64]bool)
	c.sinks.RetainIncidents(sink, func(e *notify.Event) bool {
		sent, _ := e.Mark.(incident)
		in := c.ledger.incidents[e.Key]
		if in != nil && in.Message >= sent.Message && c.isSettled(sink, in) {
			return false
		}
		if in != nil && in.Message == sent.Message && when.holds(in, now) {
			return false
		}
		queued[sent.Message] = true
		c.noteQueued(sink, &sent)
		return true
	})
	return queued
}

// noteQueued records that a message is in the queue of a sink.
func (c *courier) noteQueued(sink string, sent *incident) {
	if sent.IsOpen() {
		r := receipt{Sink: sink, Director: c.ledger.self, Unconfirmed: sent.Message, UnconfirmedOpen: true}
		c.beginnings[sent.Key] = append(c.beginnings[sent.Key], r)
	}
}

func (c *courier) isSettled(sink string, in *incident) bool {
	return slices.Contains(in.Delivered, sink) && !c.hasWrongState(sink, in)
}

// finished records that a message has left the queue of a sink.
func (c *courier) finished(sink string, sent incident, o notify.Outcome, now time.Time) {
	p, r := c.progress(route{sink, sent.Key}), receipt{Sink: sink, Director: c.ledger.self, Tried: sent.Message}
	switch o {
	case notify.Accepted:
		p.acceptedAt, r.Accepted, r.Open = now, sent.Message, sent.IsOpen()
		sent.Delivered, sent.Tentative = []string{sink}, sent.Tentative && !sent.IsOpen()
		c.ledger.merge(sent, now)
	case notify.Unconfirmed:
		r.Unconfirmed, r.UnconfirmedOpen = sent.Message, sent.IsOpen()
		ofSink := c.unconfirmed[sink]
		ofSink.add(now, c.sinks.IncidentSinks()[sink].MayWork)
		c.unconfirmed[sink] = ofSink
		if p.message == sent.Message {
			p.queued = time.Time{}
			p.backoff.add(now, ofSink)
		}
	case notify.Undelivered:
	}
	if in := c.ledger.incidents[sent.Key]; in != nil {
		in.Receipts = mergeReceipts(in.Receipts, []receipt{r})
	} else if sent.Tentative { // it was retracted during the attempt
		sent.Receipts = mergeReceipts(sent.Receipts, []receipt{r})
		c.ledger.retract(&sent, now)
	}
}
