package notify

import (
	"log/slog"
	"slices"
	"time"

	"github.com/drover-lb/drover/internal/phrase"
)

// Subscription is how a sink takes events.
type Subscription struct {
	Level slog.Level // the lowest
	Once  bool       // it wants one attempt for each event
	// MayWork is the last sign that an attempt is worthwhile: the sink has accepted an event or a test, or got its settings.
	MayWork time.Time
}

// Subscribers returns the sinks that subscribe to a kind of events, by name.
func (n *Notifier) Subscribers(kind string) map[string]Subscription {
	n.mu.Lock()
	defer n.mu.Unlock()
	out := make(map[string]Subscription)
	for _, q := range n.sinks {
		q.mu.Lock()
		if slices.Contains(q.sink.Events, kind) {
			out[q.name] = Subscription{Level: q.sink.Level, Once: q.sink.RetryFor == 0, MayWork: q.mayWork}
		}
		q.mu.Unlock()
	}
	return out
}

// queueOf returns the queue of a sink; nil if there is none, or if no more events are accepted.
func (n *Notifier) queueOf(name string) *queue {
	n.mu.Lock()
	defer n.mu.Unlock()
	i := slices.IndexFunc(n.sinks, func(q *queue) bool { return q.name == name })
	if i < 0 || n.stopped() {
		return nil
	}
	return n.sinks[i]
}

// AddTo queues an event for one sink, without [Options].Tell. It never blocks.
func (n *Notifier) AddTo(name string, e Event) {
	if q := n.queueOf(name); q != nil {
		e.Text = phrase.Line(e.Text, MaxText)
		q.add(&e)
	}
}

// Retain passes the queued events of a sink to keep, and removes those for which it returns false, unless they are being sent. They do not
// count as dropped, and a sink that has failed remains failing. keep must not call the Notifier.
func (n *Notifier) Retain(name string, keep func(*Event) bool) {
	q := n.queueOf(name)
	if q == nil {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	kept := make([]*Event, 0, len(q.list))
	for i, e := range q.list {
		if keep(e) || i < q.sending {
			kept = append(kept, e)
		}
	}
	q.list = kept
}
