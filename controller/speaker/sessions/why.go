package sessions

import (
	"context"
	"log/slog"
	"net/netip"
	"strings"
	"sync"
	"time"
)

// Log messages of GoBGP that explain the end of a session or of an attempt; it does not store the reason elsewhere. A test checks that they match the
// GoBGP version in use.
const (
	saidConnect  = "failed to connect"
	saidOpened   = "outgoing connection established"
	saidClosed   = "outgoing connection IO error"
	saidSent     = "sent notification"
	saidReceived = "received notification"
)

// silence is how long a router may take to respond on a connection before that is reported.
const silence = 10 * time.Second

// reasons is a log handler that records why sessions are not established, by router address. Copies share the recorded reasons.
type reasons struct {
	*known
	next slog.Handler
	peer string
}

type known struct {
	mu   sync.Mutex // guards the fields below
	last map[string]reason
	// history records the lost sessions, by router address.
	history map[string]*history
	// lost is called in a new goroutine for each lost session; nil for none. It is set before the first session.
	lost func(router netip.Addr)
}

// reason is the latest event of a session.
type reason struct {
	what          string // one of the messages above
	err           string // from a connection
	code, subcode uint8  // from a notification (RFC 4271, section 4.5)
	text          string // message in the notification
	at            time.Time
	opened        time.Time // start of a connection on which nothing was received yet; zero: none
}

// specific reports whether the router or the speaker gave a reason.
func (r *reason) specific() bool { return r.what == saidSent || r.what == saidReceived }

func newReasons(next slog.Handler) *reasons {
	return &reasons{known: &known{last: make(map[string]reason), history: make(map[string]*history)}, next: next}
}

// Enabled implements [slog.Handler].
func (r *reasons) Enabled(context.Context, slog.Level) bool { return true }

// WithAttrs implements [slog.Handler].
func (r *reasons) WithAttrs(attrs []slog.Attr) slog.Handler {
	out := &reasons{r.known, r.next.WithAttrs(attrs), r.peer}
	for _, a := range attrs {
		if a.Key == "Key" {
			out.peer = a.Value.String()
		}
	}
	return out
}

// WithGroup implements [slog.Handler].
func (r *reasons) WithGroup(name string) slog.Handler {
	return &reasons{r.known, r.next.WithGroup(name), r.peer}
}

// Handle implements [slog.Handler]: it records events of sessions, and passes on warnings and errors.
func (r *reasons) Handle(ctx context.Context, x slog.Record) error {
	switch x.Message {
	case saidOpened:
		r.mu.Lock()
		y := r.last[r.peer]
		y.opened = time.Now()
		r.last[r.peer] = y
		r.mu.Unlock()
	case saidConnect, saidClosed, saidSent, saidReceived:
		y := reason{what: x.Message, at: time.Now()}
		x.Attrs(func(a slog.Attr) bool {
			switch a.Key {
			case "Error":
				y.err = a.Value.String()
			case "Code":
				y.code = uint8(a.Value.Int64())
			case "Subcode":
				y.subcode = uint8(a.Value.Int64())
			case "Communicated-Reason":
				y.text = a.Value.String()
			}
			return true
		})
		r.mu.Lock()
		// After it has given its reason, a router may close or refuse connections without one until the problem is solved.
		if before := r.last[r.peer]; (y.what == saidClosed || strings.Contains(y.err, "connection refused")) && before.specific() {
			y, y.opened = before, time.Time{}
		}
		r.last[r.peer] = y
		r.mu.Unlock()
	}
	if x.Level < slog.LevelWarn || !r.next.Enabled(ctx, x.Level) {
		return nil
	}
	return r.next.Handle(ctx, x)
}

// forget removes the records of a router.
func (r *reasons) forget(peer string) {
	r.mu.Lock()
	delete(r.last, peer)
	delete(r.history, peer)
	r.mu.Unlock()
}
