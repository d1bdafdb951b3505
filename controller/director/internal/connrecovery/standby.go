package connrecovery

import (
	"context"
	"slices"
	"time"

	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/controller/conntable"
	"github.com/drover-lb/drover/controller/handover"
	"github.com/drover-lb/drover/internal/wakeup"
)

const (
	// countInterval is how often the counts of the directors are compared at least. They announce them as often.
	countInterval = 2 * time.Second
	// countsDiffer is how long the counts must differ for a comparison, so that a connection on its way is not taken for a lost one.
	countsDiffer = 3 * countInterval
	// maxSilence is how long no sync datagram may arrive while a holder has connections.
	maxSilence = 30 * time.Second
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
	last     conntable.Summary
	alive    map[string]gossip.Director // at the last observation
	equal    time.Time                  // when the counts were last equal, or the connections compared
	missed   bool                       // sync datagrams were lost since the last comparison of connections began
	silence  time.Duration              // the part of [conntable.Summary].Silence during which a holder had connections
	fetched  time.Time                  // end of the last comparison
	took     time.Duration              // its duration
	failures time.Duration              // comparisons in a row that have not succeeded
}

// observe looks for changes of servers, and for signs of loss. own has this director's counts, and may be nil.
func (s *standby) observe(c *completeness, sum conntable.Summary, own *gossip.Conns, holders []node) {
	var differs, used bool
	for _, n := range holders {
		was, known := s.alive[n.name]
		if (node{director: &was}).idle() { // after a takeover or a partition, the next transfer need not wait
			s.failures, s.took, s.missed = 0, 0, s.missed || !known
		}
		if other := n.director.Conns; other != nil && own != nil {
			differs = differs || other.Active != own.Active || own.Total() < other.Total() // UDP flows are never active
		}
		used = used || n.director.Conns.Total() > 0
	}
	if !differs {
		s.equal = time.Now()
	}
	s.missed = s.missed || sum.Dropped > s.last.Dropped
	if !s.last.Services {
		c.lost = time.Now()
	}
	if sum.Persistent != s.last.Persistent {
		c.outdate(time.Now())
	}
	if sum.Removals != s.last.Removals && len(holders) > 0 { // their kernels still send messages about the removed server
		c.outdate(time.Now().Add(handover.OverlapFor))
	}
	// After the longest timeout, every entry has either expired or been synchronised with a packet.
	c.catchUp(time.Now().Add(-sum.Longest))
	if !sum.Services && !used {
		c.catchUp(time.Now())
	}
	s.observeSilence(c, sum.Silence, holders)
	s.last = sum
}

// observeSilence records the holders whose sync datagrams do not arrive.
func (s *standby) observeSilence(c *completeness, silence time.Duration, holders []node) {
	c.silent = nil
	for _, n := range holders {
		if t := n.director.TableReport(); t != nil && t.Heartbeats && n.director.Conns.Total() > 0 {
			c.silent = append(c.silent, n.name)
			if t.WithoutAgent > 0 {
				c.exposed = time.Now()
			}
		}
	}
	if len(c.silent) > 0 {
		s.silence += max(silence-s.last.Silence, 0)
	}
	s.silence = min(s.silence, silence)
	if s.silence < maxSilence {
		c.silent = nil
	}
	slices.Sort(c.silent)
}

func (s *standby) suspectsLoss() bool { return s.missed || time.Since(s.equal) >= countsDiffer }

// needsTCP reports whether the next comparison includes TCP connections, which a change of servers does not affect.
func (s *standby) needsTCP(c *completeness) bool {
	return !c.lost.IsZero() || c.complete() && s.suspectsLoss()
}

// wait returns the time until the next comparison, or until the next observation if that is earlier.
func (s *standby) wait(c *completeness) time.Duration {
	pause := min(routinePause*s.took, max(minPause*s.took, longPause))
	switch {
	case !s.last.Services:
		return countInterval
	case !c.complete():
		pause = min(s.failures/2, minPause) * max(s.took, retryDelay)
		if left := c.outdated.Sub(s.fetched); left < handover.OverlapFor { // one comparison has followed the removal of a server
			pause = max(pause, left)
		}
	case s.last.Moving:
		pause = max(minPause/2*(s.took-countInterval), countInterval) // a short comparison mostly waits for templates to expire
	case s.suspectsLoss():
	case s.last.Persistent != 0:
		pause = max(routinePause*s.took, templateInterval)
	default:
		return countInterval
	}
	return min(pause-time.Since(s.fetched), countInterval)
}

// finish records the end of a comparison.
func (s *standby) finish(began time.Time, withTCP, succeeded bool) {
	s.failures++
	if succeeded || time.Since(began) > 10*max(s.took, retryDelay) { // quick failures must not multiply a long pause
		s.failures = 0
	}
	s.fetched, s.took = time.Now(), time.Since(began)
	if withTCP {
		s.equal, s.missed = time.Now(), s.missed || !succeeded
	}
}

// followHolders keeps this director's copy of the others' connections complete, until ctx ends.
func (r *Recall) followHolders(ctx context.Context, t Table) {
	records, stop := r.o.Node.WatchRecords(gossip.DirectorRecord.Key())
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
				s.silence = 0
			}
		})
		s.alive = directors
		wait := s.wait(&c)
		busy := fetching != nil || recovering && !c.lost.IsZero() || c.complete() && r.moving.Load() // each comparison needs memory
		if wait <= 0 && !busy && len(holders) > 0 {
			done, began, withTCP := make(chan func(), 1), time.Now(), s.needsTCP(&c)
			fetching, s.missed = done, s.missed && !withTCP
			go func() {
				ok := r.fetchTables(ctx, t, holders, &c, withTCP)
				done <- func() { s.finish(began, withTCP, ok) }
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
		case <-wakeup.After(wait):
		}
	}
}

// FollowsBusyHolder reports whether this director gets no traffic, and one that does sends long sync messages.
func (r *Recall) FollowsBusyHolder() bool {
	return !r.getsTraffic() && slices.ContainsFunc(r.directorNodes(r.o.Directors()), func(n node) bool {
		t := n.director.TableReport()
		return t != nil && t.Busy && !n.idle()
	})
}

// idle reports whether a director gets no traffic.
func (n node) idle() bool {
	return len(n.director.Active) == 0 && !n.servesAnycast()
}

func (n node) servesAnycast() bool {
	return n.director.Routing != nil && len(n.director.Routing.VIPs) > 0
}

// fetchTables corrects the table with those of the holders, and reports whether it has succeeded. Anything more urgent ends it.
func (r *Recall) fetchTables(ctx context.Context, t Table, holders []node, before *completeness, withTCP bool) bool {
	sum, urgent, groups := t.SummarizeConnections(), !before.complete(), len(r.held())
	ctx, cancel := context.WithTimeout(ctx, max(sum.Longest, time.Minute))
	defer cancel()
	defer r.copy.update(func(c *completeness) { c.received = 0 })
	began, s, need := time.Now(), newSurvey(ctx, r, t, urgent), conntable.Routine
	if urgent {
		need = conntable.Urgent
	}
	// While persistent clients move, each of their packets can defeat the replacement of a template, which only another list shows.
	s.onlyStandby, s.withoutTCP, s.once = true, !withTCP, !before.lost.IsZero() || !urgent && !sum.Moving
	continues := func() bool {
		moved := r.lastMove().After(began) && (withTCP || len(r.held()) > groups)
		return !moved && (urgent || r.copy.load().complete()) && !s.any(func(x source) bool { return !x.failed.IsZero() })
	}
	s.unsettled = !urgent || slices.ContainsFunc(holders, node.servesAnycast) // such lists add nothing before a reading
	for s.settle() && continues() && s.await() {
	}
	for running := true; running && continues(); running = s.await() {
		busy := s.settle()
		if len(s.ask(holders, began, need)) > 0 {
			continue
		}
		busy = busy || s.settle()
		if ok := r.conclude(s, began, busy); !busy {
			return ok
		}
	}
	return false
}

// conclude records the result of a comparison whose lists have arrived, and reports whether it has succeeded. While a long reading is
// still in progress, the counts must show that the kernel has accepted the entries.
func (r *Recall) conclude(s *survey, began time.Time, reading bool) bool {
	if reading && (s.withoutTCP || s.any(func(x source) bool { return time.Since(x.progress) < time.Second }) || !r.countsMatch()) {
		return false
	}
	_, err := s.take()
	ok := err == nil && !s.any(func(x source) bool { return !x.whole || x.waiting })
	r.copy.update(func(c *completeness) {
		if ok {
			c.catchUp(began)
		} else if err != nil && len(c.silent) > 0 { // this host also drops corrections, so even a handover would break connections
			c.lost = time.Now()
		}
	})
	return ok
}

// countsMatch reports whether this director counts nearly all entries of the others.
func (r *Recall) countsMatch() bool {
	directors := r.o.Directors()
	return !slices.ContainsFunc(r.directorNodes(directors), func(n node) bool {
		return !n.idle() && 10*directors[r.o.Name].Conns.Total() <= 9*n.director.Conns.Total()
	})
}
