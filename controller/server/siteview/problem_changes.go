package siteview

import (
	"cmp"
	"slices"
	"time"

	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/problem"
)

const (
	// maxGathering limits how long a message waits while further problems keep beginning.
	maxGathering = 15 * time.Second
	// restartTime is how long a restart of a daemon may cause or hide a problem. It only delays messages that leave the state as it is.
	restartTime = 15 * time.Second
	// After a problem has begun or worsened maxFlaps times, an improvement only counts once it has lasted for flapHold. Each further time
	// doubles that, up to flapMemory. The count is forgotten after flapMemory without a change.
	maxFlaps   = 3
	flapHold   = time.Minute
	flapMemory = 30 * time.Minute
)

// extent is how bad the problems with one key are. The zero value means that there are none.
type extent struct {
	state   int // index in states
	count   int
	planned bool // planned work explains them
}

var states = []string{admin.Healthy, admin.Degraded, admin.Critical}

// compare returns a positive number if a is worse than b. A problem gets worse when planned work no longer explains it.
func (a extent) compare(b extent) int {
	if a.state == b.state && a.planned != b.planned {
		if a.planned {
			return -1
		}
		return 1
	}
	return cmp.Or(a.state-b.state, a.count-b.count)
}

// tracked has the history of the problems with one key.
type tracked struct {
	found, reported []problem.Problem // at the last evaluation; as of the last message
	now, known      extent            // of these lists
	since           time.Time         // of now
	flaps           int
	hasEvent        bool      // another event reports its beginning
	unsent          time.Time // when its beginning was left to another director
}

// changes is the content of a message.
type changes struct {
	state        string
	stateChanged bool
	planned      bool              // planned work explains all problems
	begun        []problem.Problem // or worse
	quiet        []problem.Problem // like begun, but no reason to page
	ended        []problem.Problem
}

// evaluation is a verdict with its circumstances.
type evaluation struct {
	verdict  *admin.Verdict
	time     time.Time
	starting bool // nodes may still be joining
	sends    bool // this director sends the notifications
	hasEvent func(*problem.Problem) bool
	planned  func(*problem.Problem) bool
}

// verdictWatch finds the changes between verdicts that deserve a message. It ignores those that do not last, such as a failover.
type verdictWatch struct {
	reported string // the state of the last event
	last     string // the state at the previous evaluation
	settled  bool   // the site has been healthy since the start, or was reported

	problems  map[problem.Key]*tracked
	gathering time.Time // since when a message is due; zero if none is
	wave      bool      // problems have not stopped beginning since the last message
	pending   bool      // a beginning waits for its confirmation
}

// pause returns the time until the next evaluation. It is short if that must confirm a change, or find out whether a VIP has arrived.
func (w *verdictWatch) pause(v *admin.Verdict, servers int) time.Duration {
	moving := slices.ContainsFunc(v.Problems, func(p problem.Problem) bool { return p.Is(problem.Handover) && p.VIP != "" })
	if v.State != w.reported || moving || w.pending || !w.gathering.IsZero() {
		return verdictInterval
	}
	return usualPause(servers)
}

func usualPause(servers int) time.Duration {
	return min(verdictInterval+verdictPerServer*time.Duration(servers), maxVerdictInterval)
}

// step processes an evaluation, and returns the changes to report; nil if no message is due.
func (w *verdictWatch) step(e *evaluation) *changes {
	state := e.verdict.State
	confirmed := state == w.last
	w.last, w.settled = state, w.settled || state == admin.Healthy
	if state == admin.Undetermined {
		return nil
	}
	growing := w.record(e)
	if e.starting && !w.settled {
		return nil
	}
	if !confirmed {
		state = w.reported
	}
	state, due := w.review(state, e.time)
	if !due {
		w.gathering, w.wave = time.Time{}, w.wave && growing
		return nil
	}
	w.gathering = cmp.Or(w.gathering, e.time)
	if (growing || !confirmed) && e.time.Sub(w.gathering) < maxGathering {
		return nil
	}
	c := w.commit(state, e)
	w.reported, w.gathering, w.wave, w.settled = state, time.Time{}, growing, true
	return c
}

// record stores the problems of a verdict, and reports whether any has just begun or worsened.
func (w *verdictWatch) record(e *evaluation) (growing bool) {
	if w.problems == nil {
		w.problems = make(map[problem.Key]*tracked)
	}
	for _, t := range w.problems {
		t.found = nil
	}
	for _, p := range e.verdict.Problems {
		if p.Severity != problem.Notice {
			t := cmp.Or(w.problems[p.Key()], new(tracked))
			t.found, w.problems[p.Key()] = append(t.found, p), t
		}
	}
	w.pending = false
	for key, t := range w.problems {
		if e.time.Sub(t.since) > flapMemory && t.now == t.known {
			t.flaps = 0
		}
		now := extentOf(t.found)
		if len(t.found) > 0 {
			wasFailure := t.known.count > 0 && !t.known.planned // work on its host does not turn it into a second one
			now.planned = !wasFailure && e.planned(&t.found[0])
		}
		if now != t.now {
			t.now, t.since = now, e.time
		}
		switch {
		case t.worse():
			t.hasEvent = e.hasEvent(&t.found[0]) && !t.overdue()
			growing, w.pending = growing || t.since.Equal(e.time), w.pending || !t.hasEvent
		case t.known.count == 0 && t.flaps == 0:
			delete(w.problems, key)
		}
	}
	return growing
}

// extentOf measures the sorted problems of one key. Further nodes that report the same one do not make it worse.
func extentOf(list []problem.Problem) (x extent) {
	for i := range list {
		if p := &list[i]; p.Node == list[0].Node && p.Severity == list[0].Severity {
			x = extent{state: slices.Index(states, string(p.Severity)), count: x.count + 1}
		}
	}
	return x
}

func (t *tracked) worse() bool { return t.now.compare(t.known) > 0 }

// overdue reports whether a problem has outlasted the planned work that explained it. Its own event, if any, was not a warning.
func (t *tracked) overdue() bool { return t.known.planned && !t.now.planned }

// held reports whether an improvement is ignored, because the problem flaps. The last message about it is then its beginning.
func (t *tracked) held(now time.Time) bool {
	return t.flaps >= maxFlaps && now.Sub(t.since) < min(flapHold<<min(t.flaps-maxFlaps, 8), flapMemory)
}

// due reports whether a change has lasted long enough. anyway is set if the state of the site changes.
func (t *tracked) due(now time.Time, anyway bool) bool {
	switch age := now.Sub(t.since); {
	case t.now == t.known, age == 0:
		return false
	case t.worse():
		restarting := t.found[0].Kind().Routine && age < restartTime
		return anyway || t.overdue() || !restarting
	default:
		return !t.held(now) && (anyway || age >= restartTime+t.reported[0].Kind().Grace)
	}
}

// review returns the state of the site including the problems that flap, and whether anything is to be reported.
func (w *verdictWatch) review(state string, now time.Time) (_ string, due bool) {
	worst := slices.Index(states, state)
	for _, t := range w.problems {
		if t.held(now) {
			worst = max(worst, t.known.state)
		}
		due = due || t.due(now, false)
	}
	return states[worst], due || states[worst] != w.reported
}

// commit marks the changes that are due as reported, and returns them.
func (w *verdictWatch) commit(state string, e *evaluation) *changes {
	c := &changes{state: state, stateChanged: state != w.reported}
	pages := c.stateChanged
	c.planned = true
	for _, t := range w.problems {
		c.planned = c.planned && (t.now.count == 0 || t.now.planned)
		pages = pages || t.worse() && !t.hasEvent && t.due(e.time, false)
	}
	for _, t := range w.problems {
		switch {
		case t.worse() && t.due(e.time, pages):
			w.begin(t, c, e)
		case !t.due(e.time, t.known.state > slices.Index(states, state)):
			continue
		case !t.hasEvent || !t.reported[0].Is(problem.ServerDown, problem.Handover): // a server that is up has its own event too
			c.ended = append(c.ended, difference(t.reported, t.found)...)
		}
		t.reported, t.known = t.found, t.now
	}
	return c
}

// begin adds a problem that is new or worse to c.
func (w *verdictWatch) begin(t *tracked, c *changes, e *evaluation) {
	if !t.now.planned {
		t.flaps++
	}
	switch p := &t.found[0]; {
	case t.hasEvent:
	case t.overdue():
		c.begun = append(c.begun, t.found...)
	case t.now.planned, w.wave && p.Server != "" && p.Severity == problem.Degraded:
		c.quiet = append(c.quiet, *p)
	default:
		c.begun = append(c.begun, difference(t.found, t.reported)...)
		if !e.sends && w.settled && !p.Kind().Routine {
			t.unsent = e.time
		}
	}
}

// repeatUnsent reports the beginnings after a time again, because the previous active director may not have sent them.
func (w *verdictWatch) repeatUnsent(after time.Time) {
	for _, t := range w.problems {
		if t.unsent.After(after) && t.now == t.known {
			t.reported, t.known = nil, extent{}
		}
		t.unsent = time.Time{}
	}
}

// difference returns the problems of a that b lacks.
func difference(a, b []problem.Problem) []problem.Problem {
	return slices.DeleteFunc(slices.Clone(a), func(p problem.Problem) bool {
		return slices.ContainsFunc(b, func(q problem.Problem) bool {
			return p.Severity == q.Severity && p.Text == q.Text && p.Cause == q.Cause
		})
	})
}
