package health

import (
	"context"
	"net/netip"
	"time"

	"github.com/drover-lb/drover/controller/spec"
	"github.com/drover-lb/drover/ipvs"
)

// LastCheck is the latest result of the slowest check of a real server.
type LastCheck struct {
	Type  string    `json:"type"`
	Reply string    `json:"reply,omitempty"` // of the server, such as the status "200" for HTTP; "" if the type of check has nothing to add
	When  time.Time `json:"when"`
	Took  float64   `json:"took_seconds"`
	Error string    `json:"error,omitempty"` // "" if it succeeded
	Cause Cause     `json:"cause,omitempty"` // of Error
	// Failures counts how often the server's checks have marked it down since this director started.
	Failures int `json:"times_down"`
	// Replied is set if the probe succeeded, or the server replied with a failure.
	Replied bool `json:"-"`
}

// replyKey is the context key for the reply of a server.
type replyKey struct{}

// SetReply lets a [Prober] report the reply that made a probe succeed. ctx is that of the probe.
func SetReply(ctx context.Context, text string) {
	if reply, ok := ctx.Value(replyKey{}).(*string); ok {
		*reply = text
	}
}

// checked has the services with their assigned targets.
type checked []checkedService

type checkedService struct {
	spec    *spec.Service
	targets [][]*target // by server
}

// LastChecks returns the latest result for each real server that has one.
func (e *Engine) LastChecks() map[ipvs.Key]map[ipvs.DestKey]LastCheck {
	return e.LastChecksAt(func(netip.Addr) bool { return true })
}

// LastChecksAt is like [Engine.LastChecks] for the real servers with selected addresses.
func (e *Engine) LastChecksAt(selected func(netip.Addr) bool) map[ipvs.Key]map[ipvs.DestKey]LastCheck {
	all := e.checked.Load()
	if all == nil {
		return nil
	}
	out := make(map[ipvs.Key]map[ipvs.DestKey]LastCheck)
	for _, svc := range *all {
		for j, targets := range svc.targets {
			server := svc.spec.RealServers[j].DestKey
			if !selected(server.Addr) {
				continue
			}
			if out[svc.spec.Key] == nil {
				out[svc.spec.Key] = make(map[ipvs.DestKey]LastCheck)
			}
			if x, ok := lastOf(targets); ok {
				out[svc.spec.Key][server] = x
			}
		}
	}
	return out
}

// lastOf returns the most important result: failures take precedence over successes, then the slowest one.
func lastOf(targets []*target) (out LastCheck, ok bool) {
	failures := 0
	for _, t := range targets {
		x := t.last.Load()
		if x == nil {
			continue
		}
		failures = max(failures, x.Failures)
		if failed := x.Error != ""; !ok || failed && out.Error == "" || failed == (out.Error != "") && x.Took > out.Took {
			out, ok = *x, true
		}
	}
	out.Failures = failures
	return out, ok
}

// record stores a result for LastChecks; down is set if it marked the server down.
func (t *target) record(r *result, now time.Time, down bool) {
	x := &LastCheck{Type: string(t.Check.Kind), When: now, Took: now.Sub(r.began).Seconds(), Reply: r.reply,
		Replied: r.err == nil || isReply(r.err)}
	if r.err != nil {
		x.Error, x.Cause = r.err.Error(), causeOf(r.err, &t.Place)
	}
	if before := t.last.Load(); before != nil {
		x.Failures = before.Failures
	}
	if down {
		x.Failures++
	}
	t.last.Store(x)
}

// publish makes the assigned targets available to LastChecks.
func (e *Engine) publish() {
	all := make(checked, 0, len(e.services))
	for _, svc := range e.services {
		all = append(all, checkedService{svc.spec, svc.targets})
	}
	e.checked.Store(&all)
}
