package notify

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/drover-lb/drover/internal/conf/notifyconf"
	"github.com/drover-lb/drover/internal/phrase"
	"github.com/drover-lb/drover/internal/wakeup"
)

const (
	// MaxQueue is the length of a sink's queue. When it is full, the oldest events are dropped.
	MaxQueue = 1000
	// maxInbox limits the events that wait for [Options].Tell: many real servers can go down at once.
	maxInbox = 20 * MaxQueue
	// DrainTimeout limits how long a stop waits for queued events.
	DrainTimeout = 3 * time.Second
	// testTimeout limits the test of a sink, as an operator waits for it.
	testTimeout = 10 * time.Second
	// maxError limits the error of a sink in its status, in bytes.
	maxError = 500
)

// Options of a Notifier; all are optional.
type Options struct {
	Log      *slog.Logger
	Registry prometheus.Registerer
	Version  string // of this program, for the sinks
	// Tell reports whether to send an event. It can block, and later events wait meanwhile; it must return immediately when ctx ends.
	Tell func(ctx context.Context, e *Event) bool
	// Outdated reports whether an event has turned out to be untrue, and is called before each retry. If known is false, the retry waits
	// for a few seconds, and asks again.
	Outdated func(ctx context.Context, e *Event) (outdated, known bool)
	// Trouble is called when a sink loses events, and when it has recovered. It must not block.
	Trouble func(level slog.Level, sink, text string)
	// Prepare is called before each attempt, which waits for it. It must return immediately when ctx ends.
	Prepare func(ctx context.Context, e *Event)
	// Finished is called after the last attempt of a queue for an event, while that is still in the queue. An incident is not retried
	// after an unconfirmed attempt.
	Finished func(sink string, e *Event, o Outcome)
}

// Notifier sends events to sinks. It is safe for concurrent use.
type Notifier struct {
	opts Options
	log  *slog.Logger
	wake chan struct{} // capacity 1
	// sender creates the sender of a sink.
	sender func(*notifyconf.Sink) sender

	mu         sync.Mutex // guards what follows
	sinks      []*queue   // in the order of the file
	inbox      []*Event
	overflowed uint64          // events dropped because the inbox was full
	run        context.Context // of the running queues; nil before Run
	stop       chan struct{}   // closed when no more events are accepted
	running    sync.WaitGroup
}

// New returns a Notifier without sinks. It sends nothing before [Notifier.Run].
func New(o Options) (*Notifier, error) {
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if o.Tell == nil {
		o.Tell = func(context.Context, *Event) bool { return true }
	}
	if o.Outdated == nil {
		o.Outdated = func(context.Context, *Event) (bool, bool) { return false, true }
	}
	if o.Trouble == nil {
		o.Trouble = func(slog.Level, string, string) {}
	}
	if o.Prepare == nil {
		o.Prepare = func(context.Context, *Event) {}
	}
	if o.Finished == nil {
		o.Finished = func(string, *Event, Outcome) {}
	}
	n := &Notifier{opts: o, log: o.Log, wake: make(chan struct{}, 1), stop: make(chan struct{})}
	n.sender = n.senderOf
	if o.Registry != nil {
		if err := o.Registry.Register(newCollector(n)); err != nil {
			return nil, err
		}
	}
	return n, nil
}

// Set replaces the sinks. A sink with an existing name keeps its queue and counters. The queued events of removed sinks are dropped.
func (n *Notifier) Set(list []notifyconf.Sink) {
	n.mu.Lock()
	defer n.mu.Unlock()
	before := n.sinks
	n.sinks = nil
	for i := range list {
		at := slices.IndexFunc(before, func(q *queue) bool { return q.name == list[i].Name })
		if at >= 0 {
			before[at].set(&list[i])
			n.sinks = append(n.sinks, before[at])
			continue
		}
		q := newQueue(&list[i], n)
		n.sinks = append(n.sinks, q)
		if n.run != nil {
			n.start(q)
		}
	}
	for _, q := range before {
		if !slices.Contains(n.sinks, q) {
			q.close()
		}
	}
}

// start runs a queue; mu must be held.
func (n *Notifier) start(q *queue) {
	ctx := n.run
	n.running.Go(func() { q.run(ctx, n.stop) })
}

// Add queues an event. It never blocks.
func (n *Notifier) Add(e Event) {
	n.mu.Lock()
	if len(n.sinks) == 0 || n.stopped() {
		n.mu.Unlock()
		return
	}
	e.Text = phrase.Line(e.Text, MaxText)
	if len(n.inbox) == maxInbox { // reported later, because Add must not wait for the log
		n.inbox = n.inbox[1:]
		n.overflowed++
	}
	n.inbox = append(n.inbox, &e)
	n.mu.Unlock()
	wakeup.Signal(n.wake)
}

// stopped reports whether no more events are accepted; mu must be held.
func (n *Notifier) stopped() bool {
	select {
	case <-n.stop:
		return true
	default:
		return false
	}
}

// Run sends events until ctx ends, and then the queued ones for at most [DrainTimeout]. It returns nil, and must be called
// once.
func (n *Notifier) Run(ctx context.Context) error {
	run, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	n.mu.Lock()
	n.run = run
	for _, q := range n.sinks {
		n.start(q)
	}
	n.mu.Unlock()
	for ctx.Err() == nil {
		n.deliver(ctx)
		select {
		case <-n.wake:
		case <-ctx.Done():
		}
	}
	n.deliver(ctx)
	n.mu.Lock()
	close(n.stop)
	n.mu.Unlock()
	end := time.AfterFunc(DrainTimeout, cancel)
	defer end.Stop()
	n.running.Wait()
	return nil
}

// deliver moves events from the inbox to the queues of the subscribed sinks.
func (n *Notifier) deliver(ctx context.Context) {
	for {
		n.mu.Lock()
		overflowed, sinks := n.overflowed, n.sinks
		n.overflowed = 0
		var e *Event
		if len(n.inbox) > 0 {
			e, n.inbox = n.inbox[0], n.inbox[1:]
		} else {
			n.inbox = nil
		}
		n.mu.Unlock()
		if overflowed > 0 {
			for _, q := range sinks {
				q.countOverflow(overflowed)
			}
		}
		if e == nil {
			return
		}
		if !n.opts.Tell(ctx, e) {
			continue
		}
		n.mu.Lock()
		sinks = n.sinks
		n.mu.Unlock()
		for _, q := range sinks {
			q.add(e)
		}
	}
}

// Status is the state of a sink.
type Status struct {
	Name    string    `json:"name"`
	Kind    string    `json:"kind"` // webhook, script or mail
	Queued  int       `json:"queued"`
	Sent    uint64    `json:"sent"` // events, since the start
	Dropped uint64    `json:"dropped"`
	Failed  uint64    `json:"failed_tries"`
	Last    time.Time `json:"last_sent,omitzero"`
	// Failing is the start of the current outage; zero if the last attempt succeeded. Error is from the last failed attempt.
	Failing time.Time `json:"failing_since,omitzero"`
	Error   string    `json:"last_error,omitempty"`
	ErrorAt time.Time `json:"last_error_at,omitzero"`
}

// Status returns the state of the sinks, in the order of the file.
func (n *Notifier) Status() []Status {
	n.mu.Lock()
	sinks := n.sinks
	n.mu.Unlock()
	out := make([]Status, len(sinks))
	for i, q := range sinks {
		out[i] = q.status()
	}
	return out
}

// Answer is the result of a sink's test.
type Answer struct {
	Name string
	Kind string
	Took time.Duration
	Said string // the sink's reply; "" for none
	Err  error
}

// Test sends e once to a sink, or to all if name is "", independently of their queues, and returns their replies. An unknown name is
// an error.
func (n *Notifier) Test(ctx context.Context, name string, e Event) ([]Answer, error) {
	n.mu.Lock()
	sinks := slices.DeleteFunc(slices.Clone(n.sinks), func(q *queue) bool { return name != "" && q.name != name })
	names := make([]string, len(n.sinks))
	for i, q := range n.sinks {
		names[i] = q.name
	}
	n.mu.Unlock()
	switch {
	case len(names) == 0:
		return nil, fmt.Errorf("no sink is configured: add one to notify in the director's file")
	case len(sinks) == 0:
		return nil, fmt.Errorf("unknown sink %q: the sinks are %v", name, names)
	}
	e.Text = phrase.Line(e.Text, MaxText)
	out := make([]Answer, len(sinks))
	var all sync.WaitGroup
	for i, q := range sinks {
		all.Go(func() {
			s, _ := q.settings()
			begin := time.Now()
			send := n.sender(&s) // a new one, as the queue may be using its own
			err := try(ctx, min(s.Timeout, testTimeout), send, []*Event{&e})
			out[i] = Answer{Name: s.Name, Kind: s.Kind(), Took: time.Since(begin)}
			if err == nil {
				out[i].Said = send.reply()
				q.passedTest()
			} else { // parts of it may come from the server
				out[i].Err = errors.New(phrase.Line(err.Error(), maxError))
			}
		})
	}
	all.Wait()
	return out, nil
}

// try makes one attempt with a timeout.
func try(ctx context.Context, timeout time.Duration, s sender, list []*Event) error {
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("no response after %s", timeout))
	defer cancel()
	err := s.send(ctx, list)
	switch {
	case err == nil, ctx.Err() == nil:
		return err
	case outcomeOf(err) == Unconfirmed:
		return &unconfirmedError{context.Cause(ctx)}
	}
	return context.Cause(ctx)
}
