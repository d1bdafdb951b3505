package healthcheck

import (
	"context"
	"time"

	"github.com/drover-lb/drover/api/spec"
)

// Target is a check and its destination. It is comparable; servers with equal targets share a probe.
type Target struct {
	Check spec.Check
	Place spec.Place
}

// Prober runs a probe. weight is the weight that the check assigns to the server, or AsConfigured. mark is the firewall mark for packets, 0
// for none. The error describes the failure for users. Probe is called concurrently, and must return soon after ctx ends.
//
// For a place with a real server (Via) and no mark, the Prober must reach the VIP through that server itself, or return a [*TableError].
type Prober interface {
	Probe(ctx context.Context, t Target, mark uint32) (weight int, err error)
}

// AsConfigured is returned by probes that do not assign a weight.
const AsConfigured = -1

// Poller runs simple probes on the goroutine of the engine, with the same results as the [Prober] at a fraction of its CPU time. Only Wake
// is called by other goroutines.
type Poller interface {
	// Start starts a probe without blocking. If it returns false, the Prober runs the probe instead.
	Start(p *Polled) bool
	// Wait returns the probes that have ended, and waits if there are none: until the given time, or until Wake is called. The result
	// is valid until the next call.
	Wait(until time.Time) []*Polled
	// Wake ends the current or the next Wait.
	Wake()
	// Close ends all probes without results.
	Close()
}

// Polled is a probe that a [Poller] runs.
type Polled struct {
	Target Target
	Mark   uint32
	// Deadline is the end of the timeout. The engine may bring it forward between calls of Wait.
	Deadline time.Time

	// Weight and Err are the results of [Prober.Probe], and Reply is the text for [SetReply].
	Weight int
	Err    error
	Reply  string
	// Resume is set instead of a result if the rest of the probe may block. It is called once, like Probe.
	Resume func(ctx context.Context) (weight int, err error)

	// Owner belongs to the caller of the Poller.
	Owner any
}

// NoReply is the text for [SetReply] if a probe has passed by waiting in vain for an error. It has no latency.
const NoReply = "not refused"

// replyKey is the context key for the reply of a server.
type replyKey struct{}

// WithReply returns a context for a probe, in which [SetReply] writes to text.
func WithReply(ctx context.Context, text *string) context.Context {
	return context.WithValue(ctx, replyKey{}, text)
}

// SetReply lets a [Prober] report the reply that made a probe succeed. ctx is that of the probe.
func SetReply(ctx context.Context, text string) {
	if reply, ok := ctx.Value(replyKey{}).(*string); ok {
		*reply = text
	}
}
