package events

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/drover-lb/drover/internal/notify"
)

const (
	// maxRepeats is the number of services for which the same change of a real server is logged. A node of Kubernetes may be in hundreds.
	maxRepeats = 3
	// repeatWindow is how long the remaining services are counted. Those with checks of their own notice a failure seconds apart.
	repeatWindow = 10 * time.Second
)

// repeats limits the log lines about a real server that changes its state in many services.
type repeats struct {
	log *slog.Logger

	mu     sync.Mutex // guards bursts and their counts
	bursts map[string]*burst
}

// burst has the events in which a real server has entered the same state.
type burst struct {
	first notify.Event
	count int
}

// omits reports whether an event is only counted for a summary.
func (r *repeats) omits(x *notify.Event) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	b := r.bursts[x.Server]
	if b != nil && (b.first.State != x.State || b.first.Level != x.Level) {
		r.end(b)
		b = nil
	}
	if b == nil {
		b = &burst{first: *x}
		r.bursts[x.Server] = b
		time.AfterFunc(repeatWindow, func() {
			r.mu.Lock()
			defer r.mu.Unlock()
			r.end(b)
		})
	}
	b.count++
	return b.count > maxRepeats
}

// end logs the summary of a burst, unless that has ended already. The caller holds mu.
func (r *repeats) end(b *burst) {
	x := &b.first
	if r.bursts[x.Server] != b {
		return
	}
	delete(r.bursts, x.Server)
	if b.count > maxRepeats {
		text := fmt.Sprintf("%s is %s in %d services, of which %d were logged; see drover status",
			x.Server, x.State, b.count, maxRepeats)
		r.log.Log(context.Background(), x.Level, text, "event", x.Kind)
	}
}
