package notify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/drover-lb/drover/internal/conf/notifyconf"
	"github.com/drover-lb/drover/internal/phrase"
	"github.com/drover-lb/drover/internal/wakeup"
)

const (
	// minPause is the pause after a failure. Each further failure doubles it, up to maxPause, randomly varied by
	// a fifth.
	minPause = time.Second
	maxPause = time.Minute
	// maxPagerPause replaces maxPause for a sink of incidents, which must get them within a minute of its recovery.
	maxPagerPause = 20 * time.Second
	// maxRetryAfter limits the pause that a sink can request.
	maxRetryAfter = 5 * time.Minute
)

// sender delivers events to a sink.
type sender interface {
	// most returns how many events it accepts at a time.
	most() int
	// send returns nil if the sink has accepted all events. The error is a [*rejectedError] if a retry is pointless, and a
	// [*retryLaterError] if the sink has requested a pause. It is or has an [*unconfirmedError] if the events may have arrived.
	send(ctx context.Context, list []*Event) error
	// reply returns the text of the sink's last successful response, for the caller of send.
	reply() string
}

// queue holds the events for a sink, and delivers them.
type queue struct {
	name    string
	n       *Notifier
	wake    chan struct{} // capacity 1
	removed chan struct{} // closed when the sink has been removed from the file

	mu     sync.Mutex // guards what follows
	sink   notifyconf.Sink
	sender sender
	list   []*Event
	// responds is set if the sink rejected the last events: it works, and may accept the next ones.
	responds bool
	reported map[slog.Level]time.Time // time of the last event about this sink, by level
	sending  int                      // number of events at the head that are being sent
	st       Status
	lost     uint64    // dropped since it began to fail
	mayWork  time.Time // see [Subscription]
}

func newQueue(s *notifyconf.Sink, n *Notifier) *queue {
	q := &queue{name: s.Name, n: n, wake: make(chan struct{}, 1), removed: make(chan struct{})}
	q.set(s)
	return q
}

// set changes the settings of the sink, and retries it immediately if it has failed.
func (q *queue) set(s *notifyconf.Sink) {
	q.mu.Lock()
	q.sink, q.sender, q.mayWork = *s, q.n.sender(s), time.Now()
	q.mu.Unlock()
	wakeup.Signal(q.wake)
}

// senderOf returns the real sender of a sink.
func (n *Notifier) senderOf(s *notifyconf.Sink) sender {
	switch {
	case s.Webhook != nil:
		return newWebhook(s.Webhook, n.opts.Version)
	case s.Script != nil:
		return &script{set: s.Script}
	}
	return &mail{set: s.Mail, log: n.log}
}

func (q *queue) settings() (notifyconf.Sink, sender) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.sink, q.sender
}

// add queues an event if the sink subscribes to it.
func (q *queue) add(e *Event) {
	q.mu.Lock()
	if !q.sink.Takes(e.Kind, max(e.Level, e.Peak)) || e.Sink == q.name {
		q.mu.Unlock()
		return
	}
	var out *Event
	if len(q.list) >= MaxQueue {
		out = q.list[q.sending]
		q.list = append(q.list[:q.sending:q.sending], q.list[q.sending+1:]...)
	}
	q.list = append(q.list, e)
	q.mu.Unlock()
	wakeup.Signal(q.wake)
	if out != nil {
		q.drop([]*Event{out}, fmt.Errorf("%d events are waiting", MaxQueue))
	}
}

// countOverflow counts events that were dropped before they reached a queue. The sink may not have subscribed to all of them.
func (q *queue) countOverflow(n uint64) {
	q.n.log.Error("events are dropped", "sink", q.name, "events", n, "waiting", maxInbox)
	q.count(n, fmt.Errorf("%d events are waiting", maxInbox))
}

// drop counts and logs events that are not delivered.
func (q *queue) drop(list []*Event, why error) {
	if len(list) == 0 {
		return
	}
	for _, e := range list {
		q.n.log.Error("an event is dropped", "sink", q.name, "id", e.ID, "text", e.Text, "error", why)
	}
	q.count(uint64(len(list)), why)
}

// count counts dropped events, and reports the first one of an outage.
func (q *queue) count(n uint64, why error) {
	q.mu.Lock()
	first := q.lost == 0
	q.st.Dropped += n
	q.lost += n
	q.mu.Unlock()
	if first {
		q.reportProblem(slog.LevelError, fmt.Sprintf("sink %s is dropping events (%v)", q.name, why))
	}
}

// problemInterval is the minimum interval between two events about a sink. Other sinks receive these events, and could fail in turn,
// indefinitely. The log contains every problem.
const problemInterval = time.Minute

func (q *queue) reportProblem(level slog.Level, text string) {
	q.mu.Lock()
	now := time.Now()
	last, ok := q.reported[level]
	due := !ok || now.Sub(last) >= problemInterval
	if due {
		if q.reported == nil {
			q.reported = make(map[slog.Level]time.Time)
		}
		q.reported[level] = now
	}
	q.mu.Unlock()
	if due {
		q.n.opts.Trouble(level, q.name, text)
		return
	}
	q.n.log.Log(context.Background(), level, text, "sink", q.name)
}

// close stops the queue after the sink has been removed from the file.
func (q *queue) close() { close(q.removed) }

// next returns the next events to send; none if the queue is empty.
func (q *queue) next() (s notifyconf.Sink, send sender, list []*Event) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.sending = min(len(q.list), q.sender.most())
	return q.sink, q.sender, append([]*Event(nil), q.list[:q.sending]...)
}

// run delivers events until ctx ends or the sink is removed. Once stop is closed, it returns as soon as the queue is empty or the sink
// fails.
func (q *queue) run(ctx context.Context, stop <-chan struct{}) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		select {
		case <-q.removed:
			cancel()
		case <-stop:
			if q.failing() { // a failed sink must not delay the stop
				cancel()
			}
		case <-ctx.Done():
		}
	}()
	defer q.dropRemaining()
	delay := minPause
	for retrying := false; ctx.Err() == nil; {
		retrying = retrying || q.hasRequeued()
		if s, _ := q.settings(); retrying {
			q.dropOutdated(ctx, doubtLimit(&s))
		}
		s, send, list := q.next()
		if len(list) == 0 {
			delay, retrying = minPause, false
			select {
			case <-q.wake:
				continue
			default:
			}
			select {
			case <-q.wake:
			case <-stop:
				q.mu.Lock()
				done := len(q.list) == 0
				q.mu.Unlock()
				if done {
					return
				}
			case <-ctx.Done():
			}
			continue
		}
		for _, e := range list {
			q.n.opts.Prepare(ctx, e)
		}
		attempt := ctx
		if retrying {
			attempt = q.recheckWhenConnected(ctx, list, min(maxDoubt, s.Timeout/2))
		}
		err := try(attempt, s.Timeout, send, list)
		if errors.Is(err, errOutdated) {
			q.dropOutdated(ctx, 0)
			continue
		}
		if ctx.Err() != nil && err != nil {
			return // cancelled, not a failure of the sink
		}
		if wait := q.sent(s, list, err); !wait {
			if retrying { // the events behind it have waited too
				q.dropOutdated(ctx, doubtLimit(&s))
			}
			delay, retrying = minPause, false
			continue
		}
		var l *retryLaterError
		d := delay
		if errors.As(err, &l) {
			d = max(d, min(l.after, maxRetryAfter))
		}
		delay = min(2*delay, maxPause)
		if slices.Contains(s.Events, notifyconf.Incident) {
			delay = min(delay, maxPagerPause)
		}
		if !q.pause(ctx, stop, d-d/5+rand.N(2*d/5)) {
			return
		}
		retrying = true
	}
}

func (q *queue) hasRequeued() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return slices.ContainsFunc(q.list, func(e *Event) bool { return e.Requeued })
}

// failing reports whether the last attempt failed.
func (q *queue) failing() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return !q.st.Failing.IsZero() && !q.responds
}

// passedTest ends the failure of a sink that has no event left to retry.
func (q *queue) passedTest() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.mayWork = time.Now()
	if len(q.list) == 0 {
		q.st.Failing = time.Time{}
	}
}

// pause waits before the next attempt, unless the settings of the sink change. It reports whether to continue.
func (q *queue) pause(ctx context.Context, stop <-chan struct{}, d time.Duration) bool {
	_, was := q.settings()
	timer := time.NewTimer(d)
	defer timer.Stop()
	for {
		select {
		case <-timer.C:
			return true
		case <-q.wake: // new events must wait, too
			if _, is := q.settings(); is != was {
				return true
			}
		case <-stop:
			return false
		case <-ctx.Done():
			return false
		}
	}
}

// sent processes the result of an attempt. It returns whether to pause before the next one.
func (q *queue) sent(s notifyconf.Sink, list []*Event, err error) (wait bool) {
	now := time.Now()
	byFate := make(map[fate][]*Event)
	for _, e := range list {
		f := fateOf(e, err, s.RetryFor, now)
		byFate[f] = append(byFate[f], e)
		if f != retried {
			q.n.opts.Finished(q.name, e, outcomeOf(err))
		}
	}
	_, rejected := errors.AsType[*rejectedError](err)
	q.mu.Lock()
	q.list, q.sending = slices.Concat(byFate[retried], q.list[q.sending:]), 0
	wasFailing, lost := !q.st.Failing.IsZero(), q.lost
	if err == nil {
		q.st.Sent += uint64(len(list))
		q.st.Last, q.st.Failing, q.lost, q.mayWork = now, time.Time{}, 0, now
	} else {
		q.st.Failed++
		q.st.Failing, q.responds = cmp.Or(q.st.Failing, now), rejected
		q.st.Error, q.st.ErrorAt = phrase.Line(err.Error(), maxError), now
	}
	q.mu.Unlock()
	q.drop(byFate[dropped], err)
	switch {
	case err != nil && !wasFailing && len(byFate[dropped]) < len(list):
		q.n.log.Warn("failed to deliver to a sink, retrying", "sink", q.name, "error", err)
	case err == nil && lost > 0:
		q.reportProblem(slog.LevelWarn, fmt.Sprintf("sink %s has recovered; %d events were dropped", q.name, lost))
	case err == nil && wasFailing:
		q.n.log.Info("recovered: a sink accepts events", "sink", q.name)
	}
	return !rejected && len(byFate[handedBack]) < len(list)
}

// dropRemaining drops the remaining events when the queue ends.
func (q *queue) dropRemaining() {
	q.mu.Lock()
	list := q.list
	q.list, q.sending = nil, 0
	q.mu.Unlock()
	why := errors.New("the director is being stopped")
	select {
	case <-q.removed:
		why = errors.New("the sink has been removed from the file")
	default:
	}
	q.drop(list, why)
}

func (q *queue) status() Status {
	q.mu.Lock()
	defer q.mu.Unlock()
	st := q.st
	st.Name, st.Kind, st.Queued = q.name, q.sink.Kind(), len(q.list)
	return st
}
