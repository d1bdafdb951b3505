package recall

import (
	"context"
	"slices"
	"time"

	"github.com/drover-lb/drover/controller/handover"
	"github.com/drover-lb/drover/internal/controller/conntable"
	"github.com/drover-lb/drover/internal/gossip"
)

const (
	// countInterval is how often the counts of the directors are compared at least. They announce them as often.
	countInterval = 2 * time.Second
	// countsDiffer is how long the counts must differ for a comparison, so that a connection on its way is not taken for a lost one.
	countsDiffer = 3 * countInterval
	// A table is incomplete if it has lacked a tenth of the holder's connections and lackTolerance more for countsLack.
	countsLack    = 10 * time.Second
	lackTolerance = 10
	// templateInterval is how often persistent clients are compared without a known cause.
	templateInterval = time.Minute

	// The counts of a busy site always differ, so a comparison is followed by a pause of routinePause times its duration. Beyond
	// longPause, the factor falls to minPause.
	routinePause = 100
	minPause     = 20
	longPause    = time.Minute
)

// standby decides when to fetch the tables of the directors that get traffic.
type standby struct {
	last    conntable.Summary
	alive   map[string]gossip.Director // at the last observation
	differs time.Time                  // since when the counts have differed; zero if they are equal
	lacks   time.Time                  // likewise; see countsLack
	fetched time.Time                  // end of the last comparison
	took    time.Duration              // its duration
	backoff time.Duration              // the pause after it for an incomplete table, in halves of took
}

// fetchPlan describes a comparison of a standby.
type fetchPlan struct {
	urgent     bool // the table is incomplete
	withoutTCP bool // see [gossip.TableRequest]
	restarted  bool // it replaces one that a loss has outdated, and runs to its end even under constant loss
}

// since returns when a condition began to be true, given the last result; zero if it is false.
func since(last time.Time, condition bool) time.Time {
	switch {
	case !condition:
		return time.Time{}
	case last.IsZero():
		return time.Now()
	}
	return last
}

func lasted(since time.Time, d time.Duration) bool { return !since.IsZero() && time.Since(since) >= d }

// observe looks for signs of loss. own has this director's counts, and may be nil.
func (s *standby) observe(c *completeness, sum conntable.Summary, own *gossip.Conns, holders []node) {
	var differs, lacks, unheard, used bool
	for _, n := range holders {
		was, known := s.alive[n.name]
		unheard = unheard || !known
		if (node{director: &was}).idle() { // a takeover has interrupted the last transfers, so the next one need not wait
			s.backoff = 0
		}
		if other := n.director.Conns; other != nil && own != nil {
			differs = differs || other.Active != own.Active || own.Total() < other.Total() // UDP flows are never active
			lacks = lacks || c.farFewer(own, other)
		}
		used = used || n.director.Conns.Total() > 0
	}
	s.differs, s.lacks = since(s.differs, differs), since(s.lacks, lacks && c.lost.IsZero())
	if unheard || sum.Dropped > s.last.Dropped || lasted(s.lacks, countsLack) || !s.last.Services {
		c.lost = time.Now()
	}
	if sum.Persistent != s.last.Persistent {
		c.outdate(time.Now())
		s.backoff = 0
	}
	if sum.Removals != s.last.Removals && len(holders) > 0 { // their kernels still send messages about the removed server
		c.outdate(time.Now().Add(handover.OverlapFor))
		s.backoff = 0
	}
	// After the longest timeout, every entry has either expired or been synchronised with a packet.
	c.catchUp(time.Now().Add(-sum.Longest))
	if !sum.Services && !used {
		c.catchUp(time.Now())
	}
	s.last = sum
}

// wait returns the time until the next comparison, or until the next observation if that is earlier.
func (s *standby) wait(complete bool) time.Duration {
	pause := min(routinePause*s.took, max(minPause*s.took, longPause))
	switch {
	case !s.last.Services:
		return countInterval
	case !complete:
		pause = s.backoff / 2 * max(s.took, 4*pollInterval)
	case s.last.Moving:
		pause = max(minPause/2*(s.took-countInterval), countInterval) // a short comparison mostly waits for templates to expire
	case lasted(s.differs, countsDiffer):
	case s.last.Persistent != 0:
		pause = max(routinePause*s.took, templateInterval)
	default:
		return countInterval
	}
	return min(pause-time.Since(s.fetched), countInterval)
}

// plan returns the comparison that a table needs.
func (s *standby) plan(c *completeness) fetchPlan {
	return fetchPlan{urgent: !c.complete(), withoutTCP: c.lost.IsZero() && (!c.complete() || !lasted(s.differs, countsDiffer))}
}

// finish records the end of a comparison. Those for an incomplete table back off while they follow each other closely.
func (s *standby) finish(began time.Time, urgent, withoutTCP bool) {
	last := max(s.took, 4*pollInterval)
	if urgent && began.Sub(s.fetched) < 2*minPause*last && time.Since(began) < 10*last { // quick failures must not multiply a long pause
		s.backoff = min(s.backoff+1, 2*minPause)
	} else {
		s.backoff = 0
	}
	s.fetched, s.took = time.Now(), time.Since(began)
	if !withoutTCP {
		s.differs = time.Time{}
	}
}

// followHolders keeps this director's copy of the others' connections complete, until ctx ends.
func (r *Recall) followHolders(ctx context.Context, t Table) {
	records, stop := r.o.Node.WatchRecords(gossip.DirectorRecord)
	defer stop()
	var s standby
	var fetching chan func() // gets the function that records the end of the comparison in progress
	for {
		directors, sum := r.o.Directors(), t.SummarizeConnections()
		holders := slices.DeleteFunc(r.directorNodes(directors), node.idle)
		recovering, holds := r.Recovering(), r.getsTraffic()
		c := r.copy.update(func(c *completeness) {
			s.observe(c, sum, directors[r.o.Name].Conns, holders)
			if holds && len(holders) == 0 && !recovering {
				c.catchUp(time.Now())
			}
		})
		s.alive = directors
		wait := s.wait(c.complete())
		busy := fetching != nil || recovering && !c.lost.IsZero() || c.complete() && r.moving.Load() // each comparison needs memory
		if wait <= 0 && !busy && len(holders) > 0 && !slices.ContainsFunc(holders, node.cannotSend) {
			done, began, p := make(chan func(), 1), time.Now(), s.plan(&c)
			fetching = done
			go func() {
				if restart := r.fetchTables(ctx, t, holders, p); restart {
					r.fetchTables(ctx, t, holders, fetchPlan{urgent: true, restarted: true})
				}
				done <- func() { s.finish(began, p.urgent, p.withoutTCP) }
			}()
		}
		if wait <= 0 {
			wait = countInterval / 4
		}
		select {
		case <-ctx.Done():
			return
		case finish := <-fetching:
			finish()
			fetching = nil
		case <-records:
		case <-time.After(wait):
		}
	}
}

// idle reports whether a director gets no traffic.
func (n node) idle() bool {
	return len(n.director.Active) == 0 && (n.director.Routing == nil || len(n.director.Routing.VIPs) == 0)
}

// cannotSend reports whether a director is of release 0.5, and has more connections than that sends.
func (n node) cannotSend() bool {
	return n.director.TableReport() == nil && n.director.Conns.Total() > gossip.MaxUnstreamed
}

// fetchTables corrects the table with those of the holders, unless something more urgent happens meanwhile.
func (r *Recall) fetchTables(ctx context.Context, t Table, holders []node, p fetchPlan) (restart bool) {
	ctx, cancel := context.WithTimeout(ctx, max(t.SummarizeConnections().Longest, time.Minute))
	defer cancel()
	defer r.copy.update(func(c *completeness) { c.received = 0 })
	began, s, need := time.Now(), newSurvey(ctx, r, t, p.urgent), conntable.Urgent
	s.onlyStandby, s.withoutTCP = true, p.withoutTCP
	groups := len(r.held())
	superseded := func() bool {
		return r.lastMove().After(began) && (!p.withoutTCP || len(r.held()) > groups) || !p.urgent && !r.copy.load().complete()
	}
	if !p.urgent { // nothing would be added before the table has been read
		need, s.unsettled = conntable.Routine, true
		for s.settle() && !superseded() && s.await() {
		}
	}
	for !superseded() && !s.any(func(x source) bool { return !x.failed.IsZero() }) {
		if !p.restarted && !p.withoutTCP && r.repeatsInVain(s, began) {
			return true
		}
		if r.stepFetch(s, holders, began, need) || !s.await() {
			break
		}
	}
	return false
}

// repeatsInVain reports whether the first lists have arrived and are inexact, but a later loss requires another comparison anyway.
// Losses come in bursts, so that is common, and before Linux 6.14, a repeat can take minutes.
func (r *Recall) repeatsInVain(s *survey, began time.Time) bool {
	return r.copy.load().lost.After(began) && s.any(func(x source) bool { return x.inexact }) &&
		!s.any(func(x source) bool { return x.pending || x.repeats > 0 })
}

// stepFetch asks the holders whose lists are due, and records if the table is complete. It reports whether the comparison has ended.
func (r *Recall) stepFetch(s *survey, holders []node, began time.Time, need conntable.Need) (ended bool) {
	busy := s.settle()
	if len(s.ask(holders, began, need)) > 0 {
		return false
	}
	busy = busy || s.settle()
	whole, again := !s.any(func(x source) bool { return !x.whole || x.waiting }), s.any(func(x source) bool { return x.again })
	// If the reading takes long, the counts show that the kernel has accepted the entries.
	if busy && (again || s.withoutTCP || s.any(func(x source) bool { return time.Since(x.progress) < time.Second }) || !r.countsMatch()) {
		return false
	}
	_, err := s.take()
	r.copy.update(func(c *completeness) {
		if err != nil {
			c.lost = time.Now()
		} else if whole {
			c.catchUp(began)
		}
		if again {
			c.outdate(time.Now())
		}
	})
	return !busy
}

// countsMatch reports whether this director counts nearly all connections of the others.
func (r *Recall) countsMatch() bool {
	directors := r.o.Directors()
	own := directors[r.o.Name].Conns
	return own != nil && !slices.ContainsFunc(r.directorNodes(directors), func(n node) bool {
		return !n.idle() && (n.director.Conns == nil || r.copy.load().farFewer(own, n.director.Conns))
	})
}
