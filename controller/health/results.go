package health

import (
	"context"
	"errors"
	"iter"
	"maps"
	"net/netip"
	"time"

	"github.com/drover-lb/drover/api/spec"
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
	// Stalled is set if the probe failed with a [*StalledError].
	Stalled bool `json:"-"`
}

// NoReply is the text for [SetReply] if a probe has passed by waiting in vain for an error. It has no latency.
const NoReply = "not refused"

// replyKey is the context key for the reply of a server.
type replyKey struct{}

// SetReply lets a [Prober] report the reply that made a probe succeed. ctx is that of the probe.
func SetReply(ctx context.Context, text string) {
	if reply, ok := ctx.Value(replyKey{}).(*string); ok {
		*reply = text
	}
}

// checked has the services with their assigned targets.
type checked map[ipvs.Key]checkedService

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
	for k := range *all {
		if results := maps.Collect(e.LastChecksOf(k, selected)); len(results) > 0 {
			out[k] = results
		}
	}
	return out
}

// LastChecksOf is like [Engine.LastChecksAt] for one service, and builds no maps. If selected is nil, it returns all real servers.
func (e *Engine) LastChecksOf(service ipvs.Key, selected func(netip.Addr) bool) iter.Seq2[ipvs.DestKey, LastCheck] {
	return func(yield func(ipvs.DestKey, LastCheck) bool) {
		svc := e.published(service)
		for j, targets := range svc.targets {
			server := svc.spec.RealServers[j].DestKey
			if selected != nil && !selected(server.Addr) {
				continue
			}
			if x, ok := lastOf(targets); ok && !yield(server, x) {
				return
			}
		}
	}
}

// lastResult is the immutable form in which a target stores its [LastCheck], in less than half of the memory.
type lastResult struct {
	when     time.Time
	took     time.Duration
	texts    *resultTexts // shared with the previous result if they are equal
	failures int32
	replied  bool
	stalled  bool

	otherRole, onTrial bool // see [OwnResults]
}

// resultTexts are the fields of a [LastCheck] that rarely change.
type resultTexts struct {
	reply, err string
	cause      Cause
}

// noTexts is shared by all results without a reply and an error.
var noTexts = new(resultTexts)

// lastOf returns the most important result: failures take precedence over successes, then the slowest one.
func lastOf(targets []*target) (out LastCheck, ok bool) {
	failures := 0
	for _, t := range targets {
		r := t.last.Load()
		if r == nil {
			continue
		}
		x := LastCheck{Type: string(t.Check.Kind), Reply: r.texts.reply, When: r.when, Took: r.took.Seconds(), Error: r.texts.err,
			Cause: r.texts.cause, Failures: int(r.failures), Replied: r.replied, Stalled: r.stalled}
		failures = max(failures, x.Failures)
		if failed := x.Error != ""; !ok || failed && out.Error == "" || failed == (out.Error != "") && x.Took > out.Took {
			out, ok = x, true
		}
	}
	out.Failures = failures
	return out, ok
}

// record stores a result for LastChecks; down is set if it marked the server down.
func (t *target) record(r *result, now time.Time, down, onTrial bool) {
	x := &lastResult{when: now, took: now.Sub(r.began), texts: noTexts, replied: r.err == nil || isReply(r.err)}
	if before := t.last.Load(); before != nil {
		x.failures, x.texts = before.failures, before.texts
	}
	_, x.stalled = errors.AsType[*StalledError](r.err)
	x.otherRole, x.onTrial = t.Check.SelectsRole && Declined(r.err), onTrial
	if r.reply == NoReply {
		x.took = 0
	}
	texts := resultTexts{reply: r.reply}
	if r.err != nil {
		texts.err, texts.cause = r.err.Error(), causeOf(r.err, &t.Place)
	}
	if texts != *x.texts {
		x.texts = new(texts)
	}
	if down {
		x.failures++
	}
	t.last.Store(x)
}

// publish makes the assigned targets available to LastChecks.
func (e *Engine) publish() {
	all := make(checked, len(e.services))
	for k, svc := range e.services {
		all[k] = checkedService{svc.spec, svc.targets}
	}
	e.checked.Store(&all)
}

// published returns a service with its targets; zero if it is unknown.
func (e *Engine) published(k ipvs.Key) checkedService {
	if all := e.checked.Load(); all != nil {
		return (*all)[k]
	}
	return checkedService{}
}
