package connrecovery

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/drover-lb/drover/controller/conntable"
	"github.com/drover-lb/drover/internal/wakeup"
)

const (
	// pollInterval is how often a survey decides whom to ask, and whether to read the table.
	pollInterval = 50 * time.Millisecond
	// retryDelay is the delay before a request that has failed is repeated.
	retryDelay = 200 * time.Millisecond
	// maxBurst limits the chunks of agents that are requested or wait for the kernel. A request that takes longer than turnTimeout no longer
	// counts, so that agents that hang do not delay the others for long.
	maxBurst    = 32
	turnTimeout = 250 * time.Millisecond
	// maxRepeats limits how often a director's list is requested again because of [conntable.Result].Again.
	maxRepeats = 3
	// inexactLists is the number of lists that together count as complete if each can skip entries.
	inexactLists = 3
)

// source is the state of a node in a survey.
type source struct {
	pending  bool      // a list is in progress
	progress time.Time // when its last chunk went to the kernel
	failed   time.Time // when a request last failed
	lists    int       // that are complete
	repeats  int

	// These describe the latest complete list.
	asked          time.Time
	need           conntable.Need
	waiting, again bool // see [conntable.Result]
	whole          bool // the director has had all connections of its groups
	inexact        bool // see [conntable.DirectorList]
	// held is [conntable.DirectorList].Held. It is kept for later lists, which can begin long after the director has given up a group.
	held map[netip.Addr]time.Time
}

// stalled reports whether a node's requests fail, and it has made no progress for moveLimit.
func (x *source) stalled() bool {
	return x.failed.After(x.progress) && time.Since(x.progress) > moveLimit
}

// survey asks nodes for their connections, and passes them to one comparison with the kernel's table.
type survey struct {
	ctx        context.Context
	r          *Recall
	comparison conntable.Comparer
	// onlyStandby makes it ignore what directors report about the groups that this one holds.
	onlyStandby bool
	withoutTCP  bool          // see [gossip.TableRequest]
	once        bool          // only inexact lists are repeated
	relayEnd    time.Time     // after a move: when the last holder no longer forwards packets
	hasCopies   bool          // after a move: this director has received the same sync messages as the last holder
	news        chan struct{} // capacity 1: a list or a reading has ended

	mu        sync.Mutex // guards what follows
	sources   map[string]source
	unsettled bool      // a list has ended since the last reading began
	settling  bool      // a reading is in progress
	settled   time.Time // when the last one ended
	streaming time.Time // when an agent last sent a chunk that was not its last
	changed   time.Time // when the table was last corrected, or that has failed
	result    conntable.Result
	err       error // of the last reading
	// reported is set once an event has reported recovered connections. Later rounds mostly find those whose sync messages are on their way.
	reported bool
}

// newSurvey returns a survey that works until ctx ends.
func newSurvey(ctx context.Context, r *Recall, t Table, urgent bool) *survey {
	return &survey{ctx: ctx, r: r, comparison: t.CompareConnections(ctx, urgent), sources: make(map[string]source),
		news: make(chan struct{}, 1)}
}

func (s *survey) of(n node) source {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.sources[n.name]
}

// any reports whether f is true for any node that has been asked.
func (s *survey) any(f func(source) bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.ContainsFunc(slices.Collect(maps.Values(s.sources)), f)
}

func (s *survey) update(n node, f func(*source)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	x := s.sources[n.name]
	f(&x)
	s.sources[n.name] = x
}

// await waits for news, at most for pollInterval, and reports whether the survey goes on.
func (s *survey) await() bool {
	select {
	case <-s.news:
	case <-time.After(pollInterval):
	}
	return s.ctx.Err() == nil
}

// ask requests lists from the nodes that have not completed one that was requested since a time, and returns these nodes.
func (s *survey) ask(nodes []node, since time.Time, need conntable.Need) (waiting []node) {
	for _, n := range nodes {
		s.update(n, func(x *source) {
			repeat := x.again && !s.once && x.repeats < maxRepeats
			if !x.pending && !repeat && !x.inexact && !x.asked.IsZero() && !x.asked.Before(since) {
				return
			}
			waiting = append(waiting, n)
			// A repeat needs a reading first. A short list is not delayed for that if it is outdated.
			read := s.settled.After(x.progress) || !s.unsettled && !s.settling
			short := x.asked.Before(since) && x.progress.Sub(x.asked) < roundInterval
			if x.pending || time.Since(x.failed) < retryDelay || repeat && !read && !short {
				return
			}
			if repeat && read {
				x.repeats++
			}
			x.pending = true
			go s.fetch(n, *x, need)
		})
	}
	return waiting
}

// fetch passes one list of a node to the comparison. last is the state of the node before.
func (s *survey) fetch(n node, last source, need conntable.Need) {
	var all conntable.Result
	add := func(ev *conntable.Evidence, more bool) (err error) {
		var result conntable.Result
		if ev != nil {
			result, err = s.comparison.Add(ev)
		}
		all.Merge(result)
		s.update(n, func(x *source) {
			s.record(result, err)
			if err == nil {
				x.progress = time.Now()
			}
			if more && n.agent != nil {
				s.streaming = time.Now()
			}
		})
		if err == nil && more && result.Waiting && s.onlyStandby && time.Since(s.r.started) < moveLimit {
			return errors.New("real servers are still being checked, so the whole list would be needed twice")
		}
		return err
	}
	var err error
	asked := time.Now()
	if n.agent != nil {
		err = s.r.askAgent(s.ctx, n, need, add)
	} else {
		err = s.askDirector(n, need, &last, add)
	}
	s.update(n, func(x *source) {
		x.pending = false
		if err != nil {
			x.failed = time.Now()
			s.r.o.Log.Debug("failed to get the connections of a node", "node", n.name, "error", err)
			return
		}
		x.asked, x.need, x.waiting, x.again, x.whole, x.held = asked, need, all.Waiting, all.Again, last.whole, last.held
		x.inexact, x.lists, s.unsettled = last.inexact, x.lists+1, true
	})
	wakeup.Signal(s.news)
}

// turn is the right to request a chunk of an agent, and to hold it.
type turn struct {
	turns chan struct{}
	held  bool
}

// during calls request in a turn, in the order of the calls. The turn lasts until end, unless the request is slow.
func (t *turn) during(request func()) {
	t.end()
	t.begin()
	timer := time.AfterFunc(turnTimeout, func() { <-t.turns })
	request()
	t.held = timer.Stop()
}

func (t *turn) begin() {
	if !t.held {
		t.held = true
		t.turns <- struct{}{}
	}
}

func (t *turn) end() {
	if t.held {
		t.held = false
		<-t.turns
	}
}

// settle starts a reading of the table if one is due, and reports whether one is due or in progress. Long lists of agents go first.
func (s *survey) settle() (busy bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.unsettled && !s.settling && time.Since(s.streaming) > turnTimeout {
		s.unsettled, s.settling = false, true
		go s.read(false)
	}
	return s.unsettled || s.settling
}

// read calls [conntable.Comparison.Settle].
func (s *survey) read(recount bool) {
	result, err := s.comparison.Settle(recount)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.record(result, err)
	s.settling, s.settled, s.err = false, time.Now(), err
	for name, x := range s.sources {
		x.again = x.again || result.Again && x.held != nil
		s.sources[name] = x
	}
	wakeup.Signal(s.news)
}

// take returns the results since its last call, and the current error.
func (s *survey) take() (conntable.Result, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	result := s.result
	s.result = conntable.Result{}
	return result, s.err
}

// quietSince reports whether the table has needed no correction since a time.
func (s *survey) quietSince(t time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.changed.Before(t)
}

// record reports the result of a chunk or a reading. The caller holds mu.
func (s *survey) record(result conntable.Result, err error) {
	s.result.Merge(result)
	if err != nil || result.Added+result.Changed > 0 {
		s.changed = time.Now()
	}
	o := &s.r.o
	switch {
	case s.ctx.Err() != nil:
	case err != nil && s.r.mayWarn():
		o.Event(slog.LevelWarn, "failed to recover connections, so some may break or be counted wrongly: %v", err)
	case result.Added > 0 && !s.onlyStandby && !s.reported:
		s.reported = true
		o.Event(slog.LevelInfo, "connections recovered from the real servers and the other directors: %d", result.Added)
	case result.Added+result.Changed > 0:
		o.Log.Debug("connections corrected", "added", result.Added, "changed", result.Changed)
	}
}

// mayWarn limits the events about failed corrections, which are retried often.
func (r *Recall) mayWarn() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.warned) < time.Minute {
		return false
	}
	r.warned = time.Now()
	return true
}
