package health

import (
	"errors"
	"iter"
	"maps"
	"net/netip"
	"time"

	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/ipvs"
)

// checked has the services with their assigned targets.
type checked map[ipvs.Key]checkedService

type checkedService struct {
	spec    *spec.Service
	targets [][]*target // by server
}

// LastChecks returns the latest result for each real server that has one.
func (e *Engine) LastChecks() map[ipvs.Key]map[ipvs.DestKey]healthcheck.LastCheck {
	return e.LastChecksAt(func(netip.Addr) bool { return true })
}

// LastChecksAt is like [Engine.LastChecks] for the real servers with selected addresses.
func (e *Engine) LastChecksAt(selected func(netip.Addr) bool) map[ipvs.Key]map[ipvs.DestKey]healthcheck.LastCheck {
	all := e.checked.Load()
	if all == nil {
		return nil
	}
	out := make(map[ipvs.Key]map[ipvs.DestKey]healthcheck.LastCheck)
	for k := range *all {
		if results := maps.Collect(e.LastChecksOf(k, selected)); len(results) > 0 {
			out[k] = results
		}
	}
	return out
}

// LastChecksOf is like [Engine.LastChecksAt] for one service, and builds no maps. If selected is nil, it returns all real servers.
func (e *Engine) LastChecksOf(service ipvs.Key, selected func(netip.Addr) bool) iter.Seq2[ipvs.DestKey, healthcheck.LastCheck] {
	return func(yield func(ipvs.DestKey, healthcheck.LastCheck) bool) {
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

// lastResult is the immutable form in which a target stores its [healthcheck.LastCheck], in less than half of the memory.
type lastResult struct {
	when     time.Time
	took     time.Duration
	texts    *resultTexts // shared with the previous result if they are equal
	failures int32
	replied  bool
	stalled  bool

	otherRole, onTrial bool // see [OwnResults]
}

// resultTexts are the fields of a [healthcheck.LastCheck] that rarely change.
type resultTexts struct {
	reply, err string
	cause      healthcheck.Cause
}

// noTexts is shared by all results without a reply and an error.
var noTexts = new(resultTexts)

// lastOf returns the most important result: failures take precedence over successes, then the slowest one.
func lastOf(targets []*target) (out healthcheck.LastCheck, ok bool) {
	failures := 0
	for _, t := range targets {
		r := t.last.Load()
		if r == nil {
			continue
		}
		x := healthcheck.LastCheck{Type: string(t.Check.Kind), Reply: r.texts.reply, When: r.when, Took: r.took.Seconds(), Error: r.texts.err,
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
	x := &lastResult{when: now, took: now.Sub(r.began), texts: noTexts, replied: r.err == nil || healthcheck.IsReply(r.err)}
	if before := t.last.Load(); before != nil {
		x.failures, x.texts = before.failures, before.texts
	}
	_, x.stalled = errors.AsType[*healthcheck.StalledError](r.err)
	x.otherRole, x.onTrial = t.Check.SelectsRole && healthcheck.Declined(r.err), onTrial
	if r.reply == healthcheck.NoReply {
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
