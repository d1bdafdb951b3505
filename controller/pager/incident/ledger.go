package incident

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
	"github.com/drover-lb/drover/internal/problem"
)

type (
	incident = gossip.Incident
	watch    = gossip.Watch
	receipt  = gossip.Receipt
)

const (
	// An end is remembered so that it prevails over the copy of a director that was down: for keepEnds, and at most maxEnds of them.
	keepEnds = clusterconf.MaxForgetAfter
	maxEnds  = 50
	// maxOwedEnds replaces maxEnds for those that a sink or another director may still need. A sink queues as many events.
	maxOwedEnds = 1000
	// recentEnds is how long another director may need an end, even if all sinks have accepted it.
	recentEnds = 5 * time.Minute
)

// ledger is this director's copy of the incidents. For each key, the highest revision prevails.
type ledger struct {
	self      string
	incidents map[string]*incident // by key
	revision  int64                // the highest one so far
	sinks     []string             // the names of those that must receive new messages
}

func newLedger(self string) *ledger {
	return &ledger{self: self, incidents: make(map[string]*incident)}
}

// union returns the sorted names in a or b. It modifies neither.
func union(a, b []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}

// sorted returns the incidents in the order of [gossip.Incidents].
func (l *ledger) sorted() []*incident {
	return slices.SortedFunc(maps.Values(l.incidents), func(a, b *incident) int {
		if a.IsOpen() != b.IsOpen() {
			return a.Ended.Compare(b.Ended)
		}
		return cmp.Or(b.Ended.Compare(a.Ended), cmp.Compare(a.Severity, b.Severity), cmp.Compare(a.Key, b.Key)) // critical is first
	})
}

func (l *ledger) open() []*incident {
	return slices.DeleteFunc(l.sorted(), func(in *incident) bool { return !in.IsOpen() })
}

// freeKey returns key, with a number if an incident with it is open, or its end must still be sent: pagers ignore a key that is open.
func (l *ledger) freeKey(key string, now time.Time) string {
	for n, free := 2, limitKey(key); ; n++ {
		if in := l.incidents[free]; in == nil || !occupiesKey(in, now) {
			return free
		}
		free = limitKey(fmt.Sprintf("%s/%d", key, n))
	}
}

func occupiesKey(in *incident, now time.Time) bool {
	awaitsEnd := func(r receipt) bool {
		return r.NeedsEnd() && slices.Contains(in.Audience, r.Sink) && !slices.Contains(in.Delivered, r.Sink)
	}
	endIsOwed := now.Sub(in.Ended) <= maxEndAge && slices.ContainsFunc(in.Receipts, awaitsEnd)
	return in.IsOpen() || in.Ended.Equal(now) || endIsOwed
}

// revise marks an incident as changed.
func (l *ledger) revise(in *incident, now time.Time) {
	l.revision = max(l.revision+1, now.UnixMilli())
	in.Revision, l.incidents[in.Key] = l.revision, in
}

// announce is like revise, and makes a message due.
func (l *ledger) announce(in *incident, now time.Time) {
	l.revise(in, now)
	in.Message, in.Author, in.Audience = in.Revision, l.self, union(in.Audience, in.Delivered)
	in.Delivered, in.Repeated = nil, false
}

// end resolves an incident.
func (l *ledger) end(in *incident, now time.Time) {
	in.Ended, in.Audience = now, union(in.Audience, l.sinks)
	in.Problems, in.Text = nil, ""
	l.announce(in, now)
}

// retract forgets an incident that this director has opened in isolation. If one of its recipients may have it open, it ends instead.
func (l *ledger) retract(in *incident, now time.Time) {
	switch {
	case !l.owesEnd(in):
		delete(l.incidents, in.Key)
	case in.IsOpen():
		l.dismiss(in, now)
	}
}

// dismiss ends the incident of an isolated director, only for the recipients that may have it open.
func (l *ledger) dismiss(in *incident, now time.Time) {
	in.Ended, in.Outcome = now, "its director had no contact with an active one"
	in.Problems, in.Text = nil, ""
	l.announce(in, now)
}

// owesEnd reports whether a recipient of this director may have the key of an incident open.
func (l *ledger) owesEnd(in *incident) bool {
	return slices.ContainsFunc(in.Receipts, func(r receipt) bool { return r.Director == l.self && r.NeedsEnd() })
}

// repeat makes the open outages of other directors due again: a relay on their hosts may have failed with them.
func (l *ledger) repeat(now time.Time) {
	for _, in := range l.open() {
		if in.Author != l.self && in.Severity == problem.Critical {
			l.announce(in, now)
			in.Amended, in.Repeated = false, len(in.Audience) > 0
		}
	}
}

// merge adds another copy of an incident.
func (l *ledger) merge(theirs incident, now time.Time) {
	l.revision = max(l.revision, theirs.Revision)
	mine := l.incidents[theirs.Key]
	if mine == nil {
		l.incidents[theirs.Key] = &theirs
		return
	}
	kept, dropped := mine, &theirs
	if prevails(&theirs, mine) {
		kept, dropped = dropped, kept
	}
	l.incidents[kept.Key], kept.Receipts = kept, mergeReceipts(kept.Receipts, dropped.Receipts)
	switch {
	case kept.Opened.Equal(dropped.Opened):
		kept.Tentative = kept.Tentative && dropped.Tentative
		if kept.Message == dropped.Message {
			kept.Delivered = union(kept.Delivered, dropped.Delivered)
		}
	case dropped == mine && kept.IsOpen() && mine.IsOpen(): // both sides of a partition have opened the key
		l.inherit(kept, mine, now)
	}
	if dropped.IsOpen() {
		kept.Audience = union(kept.Audience, dropped.Delivered)
	}
}

// inherit adds the problems of another incident with the same key.
func (l *ledger) inherit(in, other *incident, now time.Time) {
	for _, w := range other.Problems {
		if !other.Tentative && !slices.ContainsFunc(in.Problems, func(x watch) bool { return idOf(&x) == idOf(&w) }) {
			in.Problems = append(slices.Clip(in.Problems), w)
			l.revise(in, now)
		}
	}
}

// prevails reports whether a replaces b. A director that is cut off must not replace an open incident of the others.
func prevails(a, b *incident) bool {
	if a.Tentative != b.Tentative && !a.Opened.Equal(b.Opened) {
		if a.Tentative && b.IsOpen() {
			return false
		}
		if b.Tentative && a.IsOpen() {
			return true
		}
	}
	return cmp.Or(cmp.Compare(a.Revision, b.Revision), cmp.Compare(a.Author, b.Author)) > 0
}

// trim forgets old ends.
func (l *ledger) trim(now time.Time) {
	ends := 0
	for _, in := range l.sorted() {
		if in.IsOpen() {
			continue
		}
		ends++
		age, limit := now.Sub(in.Ended), maxEnds
		undelivered := slices.ContainsFunc(in.Audience, func(sink string) bool { return !slices.Contains(in.Delivered, sink) }) ||
			slices.ContainsFunc(in.Receipts, receipt.NeedsEnd)
		if age <= recentEnds || (undelivered && age <= maxEndAge) {
			limit = maxOwedEnds
		}
		if ends > limit || age > keepEnds {
			delete(l.incidents, in.Key)
		}
	}
}

// deleteServer marks the problems of a real server or a node as deleted, and returns them.
func (l *ledger) deleteServer(name string, dryRun bool, now time.Time) (found []watch) {
	for _, in := range l.open() {
		for i, w := range in.Problems {
			if w.Reporter != name && (w.Server != name || w.PoolSize == 0) {
				continue
			}
			found = append(found, w)
			if !dryRun {
				in.Problems = slices.Clone(in.Problems)
				in.Problems[i].Deleted = true
				l.revise(in, now)
			}
		}
	}
	return found
}
