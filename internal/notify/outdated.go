package notify

import (
	"context"
	"errors"
	"net"
	"slices"
	"time"

	"github.com/drover-lb/drover/internal/conf/notifyconf"
	"github.com/drover-lb/drover/internal/wakeup"
)

const (
	// maxDoubt limits how long a retry waits to learn whether its events are outdated: a sink can be reachable again before the cluster is.
	maxDoubt = 5 * time.Second
	// doubtPoll is how often it asks.
	doubtPoll = 100 * time.Millisecond
)

// errOutdated ends an attempt whose events have turned out to be outdated while it was connecting.
var errOutdated = errors.New("the events are outdated")

// doubtLimit returns how long a retry waits before it begins. Webhooks and mails wait once they are connected.
func doubtLimit(s *notifyconf.Sink) time.Duration {
	if s.Script == nil {
		return 0
	}
	return maxDoubt
}

// outdated returns the queued events that have turned out to be untrue. It waits up to limit for those about which that is unknown.
func (q *queue) outdated(ctx context.Context, limit time.Duration) map[*Event]bool {
	q.mu.Lock()
	doubtful := slices.Clone(q.list)
	q.mu.Unlock()
	out := make(map[*Event]bool)
	for end := time.Now().Add(limit); ; {
		doubtful = slices.DeleteFunc(doubtful, func(e *Event) bool {
			outdated, known := q.n.opts.Outdated(ctx, e)
			if outdated {
				out[e] = true
			}
			return known
		})
		if len(doubtful) == 0 || !time.Now().Before(end) || !wakeup.Sleep(ctx, doubtPoll) {
			return out
		}
	}
}

// dropOutdated removes the events that have turned out to be untrue, before a retry. They do not count as lost.
func (q *queue) dropOutdated(ctx context.Context, limit time.Duration) {
	outdated := q.outdated(ctx, limit)
	q.mu.Lock()
	before := len(q.list)
	q.sending = 0
	q.list = slices.DeleteFunc(q.list, func(e *Event) bool { return outdated[e] })
	dropped := before - len(q.list)
	if dropped > 0 && len(q.list) == 0 && q.lost == 0 {
		q.st.Failing = time.Time{} // no retry is left that could end this state, and the next event may be days away
	}
	q.mu.Unlock()
	if dropped > 0 {
		q.n.log.Info("not sending events from a time in which another director served", "sink", q.name, "events", dropped)
	}
}

// connectedKey is the key of a context's function that may reject a new connection.
type connectedKey struct{}

// recheckWhenConnected returns the context for a retry. An attempt that began during a partition can connect right after its end.
func (q *queue) recheckWhenConnected(ctx context.Context, list []*Event, limit time.Duration) context.Context {
	return context.WithValue(ctx, connectedKey{}, func() error {
		outdated := q.outdated(ctx, limit)
		if slices.ContainsFunc(list, func(e *Event) bool { return outdated[e] }) {
			return errOutdated
		}
		return nil
	})
}

// dial connects to the server of a sink.
func dial(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := dialer.DialContext(ctx, network, address)
	connected, ok := ctx.Value(connectedKey{}).(func() error)
	if err != nil || !ok {
		return conn, err
	}
	if err := connected(); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return conn, nil
}
