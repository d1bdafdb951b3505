package sourcereport

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/phrase"
	"github.com/drover-lb/drover/internal/problem"
)

// Record has the [Summary] of a director.
const Record gossip.Record[Summary] = "source_reports"

const (
	// quiet is how long a program with other settings must be silent before it counts as replaced.
	quiet = 6 * time.Second
	// defaultWithin is how long a report counts without a schedule.
	defaultWithin = time.Minute
	maxWriters    = 4
	maxText       = 400
	maxOrigin     = 200
)

// Summary has the sources for which a director receives reports, with the hash of their settings; "" if these are unknown or ambiguous.
type Summary map[string]string

// Tracker has the reports that one director has received. The zero value is ready to use.
type Tracker struct {
	mu      sync.Mutex // guards sources
	sources map[string]*source
}

type source struct {
	schedule Schedule
	expected time.Time // since when a report is awaited: the last one, here or elsewhere, or the start of the schedule
	last     time.Time // of a report to this director
	program  string
	problem  string
	writers  []writer // the most recent one last
}

// writer represents all reports with the same settings.
type writer struct {
	sum, origin string
	first, last time.Time
}

func (t *Tracker) source(name string) *source {
	if t.sources == nil {
		t.sources = make(map[string]*source)
	}
	if t.sources[name] == nil {
		t.sources[name] = new(source)
	}
	return t.sources[name]
}

func sum(settings string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(settings))) }

// Touch records a sign of life without details, such as a write.
func (t *Tracker) Touch(name string, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.source(name)
	s.last, s.expected = now, now
}

// Record records a report.
func (t *Tracker) Record(name string, r *admin.SourceReport, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.source(name)
	s.last, s.expected, s.program, s.problem = now, now, phrase.Line(r.Program, maxOrigin), phrase.Line(r.Problem, maxText)
	if r.Settings == "" {
		return
	}
	w := writer{sum: sum(r.Settings), origin: phrase.Line(r.Settings, maxOrigin), first: now, last: now}
	s.writers = slices.DeleteFunc(s.writers, func(old writer) bool {
		replaced := now.Sub(old.last) > quiet
		if old.sum == w.sum && !replaced {
			w.first = old.first
		}
		return replaced || old.sum == w.sum
	})
	s.writers = append(s.writers[max(0, len(s.writers)-maxWriters+1):], w)
}

func (s *source) fresh(now time.Time) bool {
	return !s.last.IsZero() && now.Sub(s.last) <= cmp.Or(s.schedule.Within, defaultWithin)
}

// rivals reports whether programs with different settings take turns, as opposed to one replacing the other.
func (s *source) rivals() bool {
	n := len(s.writers)
	return n > 1 && s.writers[n-2].last.After(s.writers[n-1].first)
}

// Agreed reports whether all directors receive reports with only the given settings. others has the summaries of the other directors,
// with nil for one that has none or is down.
func (t *Tracker) Agreed(name, settings string, others map[string]Summary) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	want, writers := sum(settings), t.source(name).writers
	differs := slices.ContainsFunc(slices.Collect(maps.Values(others)), func(s Summary) bool { return s[name] != want })
	return !differs && len(writers) == 1 && writers[0].sum == want
}

// Digests returns the settings that must be equal on all directors.
func (t *Tracker) Digests(now time.Time) gossip.Digests {
	t.mu.Lock()
	defer t.mu.Unlock()
	out := make(gossip.Digests)
	for name, s := range t.sources {
		if len(s.writers) > 0 && s.fresh(now) {
			w := slices.MaxFunc(s.writers, func(a, b writer) int { return a.first.Compare(b.first) })
			out["the settings of the program that writes source "+name] = gossip.Digest{Sum: w.sum, Origin: w.origin}
		}
	}
	return out
}

// Evaluate returns the summary and the problems of a director. schedules has all declared sources, and others is as for [Tracker.Agreed].
func (t *Tracker) Evaluate(director string, schedules map[string]Schedule, others map[string]Summary, now time.Time) (Summary,
	[]problem.Problem) {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.sources, func(name string, _ *source) bool { _, declared := schedules[name]; return !declared })
	summary := make(Summary)
	var problems []problem.Problem
	for _, name := range slices.Sorted(maps.Keys(schedules)) {
		s, schedule := t.source(name), schedules[name]
		elsewhere := slices.ContainsFunc(slices.Collect(maps.Values(others)), func(o Summary) bool { _, ok := o[name]; return ok })
		if schedule != s.schedule || elsewhere && !schedule.EachDirector {
			s.schedule, s.expected = schedule, now
		}
		if s.fresh(now) {
			summary[name] = ""
			if len(s.writers) == 1 {
				summary[name] = s.writers[0].sum
			}
		}
		if p := s.evaluate(director, name, now); p.Code != "" {
			problems = append(problems, p)
		}
	}
	return summary, problems
}

// evaluate returns the problem of a source; the zero value if it has none.
func (s *source) evaluate(director, name string, now time.Time) problem.Problem {
	program := cmp.Or(s.program, "its program")
	switch {
	case s.schedule.Within > 0 && now.Sub(s.expected) > s.schedule.Within:
		p := problem.SourceStale.New(problem.Details{Text: "nothing maintains source " + name,
			Cause: fmt.Sprintf("its program has not reported within %s", s.schedule.Within),
			Fix:   "start the program, or replace the content with drover apply --source " + name})
		if s.schedule.EachDirector {
			p.Text, p.Fix = p.Text+" on "+director, "start "+program+" on "+director
		}
		return p
	case !s.fresh(now):
	case s.rivals():
		return problem.SourceContested.New(problem.Details{
			Text: fmt.Sprintf("programs with different settings report for source %s on %s", name, director),
			Fix:  "stop one of them, or give it a source of its own"})
	case s.problem != "":
		return problem.SourceFailing.New(problem.Details{
			Text: fmt.Sprintf("%s on %s cannot maintain source %s", program, director, name), Cause: s.problem})
	}
	return problem.Problem{}
}
