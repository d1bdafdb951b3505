package incident

import (
	"cmp"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"time"

	"github.com/drover-lb/drover/internal/problem"
)

const (
	// restartTime is how long the restart of a daemon may cause or hide a problem. A problem has ended once it is absent for that long.
	restartTime = 15 * time.Second
	// maxGathering limits how long a message waits while further problems keep beginning.
	maxGathering = 15 * time.Second
	// togetherTime is how far apart two problems may begin to have one cause.
	togetherTime = 30 * time.Second
	// flapMemory is the longest pause of a problem that flaps.
	flapMemory = 5 * time.Minute
)

// entry is the history of a finding on this director.
type entry struct {
	finding
	first, last time.Time // when it was found since its last absence
	present     bool      // at the last evaluation
	pause       time.Duration
	incident    *incident // the open one that has it; only valid during a step
	wasReported bool
	returned    bool // it is an outage that is back after a long time without evidence, and so needs another incident

	// The following fields are about the end of a reported problem.

	doubted   time.Time // when it was last present, or its end lacked evidence
	disproved []string  // symptoms
	unproven  bool      // its end lacked evidence at the last evaluation, or this process has not seen it
}

// hold returns for how long the end of a problem must be evident. One that flaps must outlast its longest pause.
func (e *entry) hold() time.Duration { return restartTime + e.Kind().Grace + e.pause }

// unreported reports whether a problem may need a message. A critical one only needs that of its outage, unless it names a real server.
func (e *entry) unreported() bool {
	if !e.present || e.planned {
		return false
	}
	coveredByOutage := e.Severity == problem.Critical && !e.isOutage() && !e.isServer()
	return !coveredByOutage && (e.incident == nil || e.returned)
}

// role is the part of a director in a step.
type role int

const (
	following role = iota
	sending
)

// tracker opens and ends the incidents of a ledger.
type tracker struct {
	ledger    *ledger
	entries   map[string]*entry    // by id, including those that have ended within flapMemory
	onsets    map[string]time.Time // of overdue findings, according to other directors or an earlier process
	gathering time.Time            // since when problems keep beginning
	vacant    bool                 // at the last evaluation
	doubtful  time.Time            // until when this director may be cut off, or has not caught up yet
	failover  time.Time            // the last one after which the messages were repeated
	pending   bool                 // the next evaluation may cause a message
	served    servedSince
}

func newTracker(l *ledger) *tracker {
	return &tracker{ledger: l, entries: make(map[string]*entry), onsets: make(map[string]time.Time)}
}

// step processes an evaluation.
func (t *tracker) step(s *Site, r role) {
	t.pending = false
	t.served.observe(s)
	t.attach(s.Time)
	if s.Starting {
		t.doubt(s.Time)
		return
	}
	// A director that is cut off finds everything down, and misses the problems that others report.
	vacant := isVacant(s.Cluster)
	if vacant && t.vacant {
		t.doubtful = s.Time.Add(restartTime)
	}
	t.vacant = vacant
	v, blind := inventoryOf(s), vacant || s.Time.Before(t.doubtful)
	if r == sending && !blind {
		t.trimReplaced(v)
	}
	findings := v.findings(v.hosts)
	if t.ledger.adopt(findings) {
		t.attach(s.Time)
	}
	growing := t.record(findings, s.Time, blind)
	t.settleTentative(r, blind, s.Time)
	if vacant || r == following {
		t.doubt(s.Time)
	}
	if r == sending {
		t.repeatAfterFailover(s)
		t.end(v)
	}
	if !t.gathers(s, growing) && r == sending {
		t.open(v, blind)
	}
	t.pending = t.pending || !t.gathering.IsZero()
	t.forget(s.Time)
}

// attach links the entries to the open incidents, and creates those for problems that this process has not seen.
func (t *tracker) attach(now time.Time) {
	for _, e := range t.entries {
		e.incident = nil
	}
	for _, in := range t.ledger.open() {
		for i := range in.Problems {
			w := &in.Problems[i]
			e := t.entries[idOf(w)]
			if e == nil {
				e = &entry{finding: findingOf(w, in), first: in.Opened, last: now, doubted: now, unproven: true}
				t.entries[e.id] = e
			}
			e.incident, e.wasReported = in, true
		}
	}
}

// findingOf returns what a watch has of its finding.
func findingOf(w *watch, in *incident) finding {
	kind := problem.Kind{Code: w.Code, Severity: w.Severity}
	return finding{id: idOf(w), key: in.Key, subject: w.Subject, loss: parseLoss(idOf(w)),
		Problem: kind.New(problem.Details{Text: in.Title, VIP: w.VIP, Port: w.Port, Service: w.Service, Pool: w.Pool, Server: w.Server})}
}

// doubt restarts the time for which the ends of all problems have been evident.
func (t *tracker) doubt(now time.Time) {
	for _, e := range t.entries {
		e.doubted = now
	}
}

// record updates the entries, and reports whether a problem has just begun.
func (t *tracker) record(findings []finding, now time.Time, blind bool) (growing bool) {
	found, replaced := make(map[string]bool), t.replacedServers()
	for _, f := range findings {
		e := t.entries[f.id]
		isReplaced := f.isServer() && replaced[f.Server]
		ignored := f.planned || ignoredWhileBlind(&f, blind) || isReplaced
		if ignored && (e == nil || e.incident == nil) {
			continue
		}
		if e == nil {
			e = &entry{last: now}
			t.entries[f.id] = e
		}
		begins := !e.present
		e.update(&f, now)
		if onset := t.onsets[f.id]; f.overdue && !onset.IsZero() && onset.Before(e.first) {
			e.first = onset
		}
		found[f.id], growing = true, growing || (begins && e.unreported())
	}
	for id, e := range t.entries {
		e.present = found[id]
	}
	clear(t.onsets)
	return growing
}

func ignoredWhileBlind(f *finding, blind bool) bool {
	return blind && !f.isOutage() && !f.Is(problem.NoActive)
}

// update records that a problem is present.
func (e *entry) update(f *finding, now time.Time) {
	switch absence := now.Sub(e.last); {
	case e.present:
		if now.Sub(e.first) > flapMemory {
			e.pause = 0
		}
	case absence > flapMemory:
		e.first, e.returned = now, f.isOutage() && e.incident != nil
	case e.unproven: // it has not ended, so it does not flap
	default:
		e.first, e.pause = now, max(e.pause, absence)
	}
	e.finding, e.last, e.doubted = *f, now, now
	e.present, e.disproved, e.unproven = true, nil, false
}

// replacedServers returns the failed members that need no incident.
func (t *tracker) replacedServers() map[string]bool {
	out := make(map[string]bool)
	for _, in := range t.ledger.incidents {
		for _, name := range in.Replaced {
			out[name] = true
		}
	}
	return out
}

// trimReplaced forgets the replaced members whose agents have returned, or that the site has forgotten.
func (t *tracker) trimReplaced(v *inventory) {
	isObsolete := func(name string) bool {
		hasProblem := slices.ContainsFunc(v.Problems, func(p problem.Problem) bool { return p.Server == name })
		forgotten := v.hosts.members[name] == nil && !hasProblem
		return forgotten || v.hosts.alive(name)
	}
	for _, in := range t.ledger.sorted() {
		if slices.ContainsFunc(in.Replaced, isObsolete) {
			in.Replaced = slices.DeleteFunc(slices.Clone(in.Replaced), isObsolete)
			t.ledger.revise(in, v.Time)
		}
	}
}

// settleTentative handles the incidents from a time without an active director, once there is one. A standby leaves them to its queues,
// which drop them if another director has served.
func (t *tracker) settleTentative(r role, blind bool, now time.Time) {
	for _, in := range t.ledger.sorted() {
		switch {
		case !in.Tentative || t.vacant:
		case r != sending:
			t.ledger.retract(in, now)
		case !blind && slices.ContainsFunc(in.Problems, func(w watch) bool { return t.entries[idOf(&w)].present }):
			in.Tentative = false
		}
	}
}

// repeatAfterFailover repeats the messages of a director that has failed.
func (t *tracker) repeatAfterFailover(s *Site) {
	for i := range s.Problems {
		if p := &s.Problems[i]; p.Subject == problem.ByFailover && p.Since.After(t.failover) {
			t.failover = p.Since
			t.ledger.repeat(s.Time)
		}
	}
}

// gathers reports whether messages wait for further problems. While a director is still taken for active although it has lost its lease,
// the cause of the failover is unknown.
func (t *tracker) gathers(s *Site, growing bool) bool {
	if !growing && !s.awaitsCause() {
		t.gathering = time.Time{}
		return false
	}
	t.gathering = cmp.Or(t.gathering, s.Time)
	if s.Time.Sub(t.gathering) < maxGathering {
		return true
	}
	if growing {
		t.gathering = s.Time
	}
	return false
}

func (s *Site) awaitsCause() (rival bool) {
	for i := range s.Problems {
		if s.Problems[i].Severity == problem.Critical {
			return false
		}
	}
	for i := range s.Cluster.Groups {
		rival = rival || len(s.Cluster.Groups[i].Rivals) > 0
	}
	return rival
}

// end removes the problems that have ended from their incidents, and ends those that have none left.
func (t *tracker) end(v *inventory) {
	for _, in := range t.ledger.open() {
		var remaining []watch
		changed := false
		for _, w := range in.Problems {
			before := w
			if o, over := t.review(v, &w); over {
				in.Outcome, changed = cmp.Or(o.text, in.Outcome), true
				if o.replaced {
					in.Replaced = union(in.Replaced, []string{w.Server})
				}
				continue
			}
			changed = changed || !reflect.DeepEqual(w, before)
			remaining = append(remaining, w)
		}
		switch {
		case len(remaining) == 0 && t.served.disproves(in, t.ledger.self):
			t.ledger.dismiss(in, v.Time)
		case len(remaining) == 0:
			t.ledger.end(in, v.Time)
		case changed:
			in.Problems = remaining
			t.ledger.revise(in, v.Time)
		}
	}
	t.attach(v.Time)
}

// review updates a watch, and reports whether its problem is over.
func (t *tracker) review(v *inventory, w *watch) (o outcome, over bool) {
	e := t.entries[idOf(w)]
	if e.isServer() && e.present && w.Server == "" { // release 0.9 has stored too little
		*w = v.watchOf(&e.finding, nil)
	}
	unobserved := false
	switch {
	case e.present:
		w.Symptoms, unobserved = symptomsOf(&e.finding, w.Symptoms), w.PoolSize > 0 && !v.hosts.alive(w.Server)
		if o := v.replacement(w); o.ended && !t.vacant {
			e.present = false
			return o, true
		}
	case slices.ContainsFunc(e.wider(), t.isPresent): // some clients have failed, and now more do
		e.doubted, e.unproven = v.Time, true
	default:
		o = v.outcomeOf(w, e)
		unobserved = !o.ended || !w.Unobserved.IsZero()
		if !o.ended {
			e.doubted = v.Time
		}
		e.unproven, t.pending = !o.ended, t.pending || o.ended
	}
	if unobserved {
		w.Unobserved = cmp.Or(w.Unobserved, v.Time)
	} else {
		w.Unobserved = time.Time{}
	}
	return o, o.ended && v.Time.Sub(e.doubted) >= e.hold()
}

func (t *tracker) isPresent(l loss) bool {
	e := t.entries[l.key()]
	return e != nil && e.present
}

// keySuffix is what the key of an incident may have after the key of its first finding.
var keySuffix = regexp.MustCompile(`(\+\d+)?(/\d+)?$`)

// hasReturned reports whether a problem that has the key of an ended incident has begun since, and has not ended.
func (t *tracker) hasReturned(in *incident) bool {
	keys := []string{in.Key, keySuffix.ReplaceAllString(in.Key, "")}
	for _, e := range t.entries {
		if (!e.present && e.incident == nil) || !e.first.After(in.Ended) {
			continue
		}
		if slices.Contains(keys, limitKey(e.key)) || slices.Contains(keys, limitKey(e.id)) { // a restored outage only has its key in its ID
			return true
		}
	}
	return false
}

// forget removes the history of problems whose return would not be a flap.
func (t *tracker) forget(now time.Time) {
	maps.DeleteFunc(t.entries, func(_ string, e *entry) bool {
		mayFlap := e.wasReported && now.Sub(e.last) <= flapMemory
		return !e.present && e.incident == nil && !mayFlap
	})
}

// learnOnsets passes the result of plannedOnsets on another director, or in an earlier process, to the next evaluation.
func (t *tracker) learnOnsets(onsets map[string]time.Time) {
	for id, onset := range onsets {
		if known, ok := t.onsets[id]; !ok || onset.Before(known) {
			t.onsets[id] = onset
		}
	}
}

// plannedOnsets returns when the planned work began that pages if it lasts.
func (t *tracker) plannedOnsets() map[string]time.Time {
	out := maps.Clone(t.onsets)
	for id, e := range t.entries {
		if e.overdue && e.present {
			out[id] = e.first.UTC().Truncate(time.Second)
		}
	}
	return out
}
