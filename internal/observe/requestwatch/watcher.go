package requestwatch

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/drover-lb/drover/internal/plaintext"
	"github.com/drover-lb/drover/internal/problem"
)

// maxNames limits the routes and real servers that a message lists.
const maxNames = 4

// Watcher evaluates samples that are about a second apart. The zero value is ready for use.
type Watcher struct {
	windows map[Subject]*window
	served  map[string]*lastServed // by pool; "": by any
}

// Evaluate adds samples, and returns the problems. serving has the real servers in service, by pool: checks explain the others.
func (w *Watcher) Evaluate(samples Samples, serving map[string][]string, now time.Time) (out []problem.Problem) {
	w.add(samples, now)
	alarms := make(map[string][]Subject) // by pool
	for of, x := range w.windows {
		explained := of.Pool != "" && len(serving[of.Pool]) == 0 || of.Server != "" && !slices.Contains(serving[of.Pool], of.Server)
		if _, configured := samples[of]; explained || !configured || !x.evaluate(w.served[of.Pool], now) {
			delete(w.windows, of)
		} else if x.alarm {
			alarms[of.Pool] = append(alarms[of.Pool], of)
		}
	}
	maps.DeleteFunc(w.served, func(pool string, _ *lastServed) bool { return pool != "" && len(serving[pool]) == 0 })
	for _, pool := range slices.Sorted(maps.Keys(alarms)) {
		out = append(out, w.problemsOf(pool, alarms[pool], serving[pool])...)
	}
	return out
}

func (w *Watcher) add(samples Samples, now time.Time) {
	if w.windows == nil {
		w.windows, w.served = make(map[Subject]*window), map[string]*lastServed{"": {}}
	}
	for of, s := range samples {
		if s == nil {
			continue
		}
		if w.served[of.Pool] == nil {
			w.served[of.Pool] = new(lastServed)
		}
		for client := range s.counts {
			if s.counts[client][Served] > 0 {
				w.served[of.Pool][client], w.served[""][client] = now, now
			}
		}
		if s.cause != nil && w.windows[of] == nil {
			w.windows[of] = new(window)
		}
		if x := w.windows[of]; x != nil {
			s.at, x.samples = now, append(x.samples, s)
		}
	}
}

// problemsOf names the real servers with an alarm if others of the pool work, and otherwise the routes.
func (w *Watcher) problemsOf(pool string, alarms []Subject, serving []string) (out []problem.Problem) {
	add := func(of Subject, severity problem.Severity, text string) {
		x := w.windows[of]
		out = append(out, problem.ClientsFailing.New(problem.Details{Severity: severity, Pool: pool, Server: of.Server,
			Text: text, Cause: fmt.Sprintf("%d of %d recent requests failed because %s", x.failed, x.all, x.cause.Text), Fix: x.cause.Fix}))
	}
	var routes, servers []string
	severity := problem.Degraded
	for _, of := range alarms {
		switch {
		case of.Route != "":
			routes, severity = append(routes, of.Route), problem.Critical
		case of.Server != "":
			servers = append(servers, of.Server)
		default:
			add(of, problem.Degraded, "connections of clients are closed")
			out[0].Cause = w.windows[of].cause.Text // their share is unknown
		}
	}
	slices.Sort(routes)
	slices.Sort(servers)
	works := func(server string) bool {
		x := w.windows[Subject{Pool: pool, Server: server}]
		return x == nil || !x.alarm && 100*x.failed < minPercent*x.all
	}
	if len(routes) == 0 || len(servers) > 0 && slices.ContainsFunc(serving, works) {
		for _, name := range servers {
			add(Subject{Pool: pool, Server: name}, severity, fmt.Sprintf("real server %s of %s fails its clients", name, pool))
		}
		return out
	}
	text := "clients of route " + plaintext.List(routes, maxNames) + " fail"
	if len(servers) > 0 {
		text += " at " + plaintext.List(servers, maxNames) + " of pool " + pool
	}
	add(Subject{Pool: pool, Route: routes[0]}, severity, text)
	return out
}
