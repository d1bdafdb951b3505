package recall

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/drover-lb/drover/controller"
	"github.com/drover-lb/drover/controller/handover"
	"github.com/drover-lb/drover/internal/controller/conntable"
	"github.com/drover-lb/drover/internal/gossip"
	"github.com/drover-lb/drover/internal/wakeup"
	"github.com/drover-lb/drover/speaker"
)

// Times after traffic has moved.
const (
	// firstRound lets new clients go first. Existing ones retransmit after 200 ms at the earliest (TCP_RTO_MIN of the kernel).
	firstRound = 50 * time.Millisecond
	// afterRelay is when the last holder no longer forwards packets.
	afterRelay = handover.RelayFor + firstRound
	// firstQuiet is when connections that ended before the move can be recognised: the kernel lists their idle time in whole seconds.
	firstQuiet = 1600 * time.Millisecond
	// roundInterval separates the later rounds.
	roundInterval = 2 * time.Second
	// lastRound is the first round that finds the entries which the kernel of the last holder sends late.
	lastRound = firstQuiet + 2*roundInterval
	// moveLimit ends the rounds even if nodes are silent or entries keep differing.
	moveLimit = 15 * time.Second
	// firstAuditDelay separates the last round from the first audit. The delay doubles with each audit, up to maxAuditDelay.
	firstAuditDelay = 8 * time.Second
	maxAuditDelay   = 5 * time.Minute
)

// roundAt returns the start of the round that is current at a time after a move.
func roundAt(elapsed time.Duration) time.Duration {
	switch {
	case elapsed < afterRelay:
		return firstRound
	case elapsed < firstQuiet:
		return afterRelay
	}
	return firstQuiet + (elapsed - firstQuiet).Truncate(roundInterval)
}

// followMoves reconciles the table after each move, until ctx ends.
func (r *Recall) followMoves(ctx context.Context, t Table) {
	var audit <-chan time.Time // nil after the last one
	var delay time.Duration
	for {
		select {
		case <-ctx.Done():
			return
		case <-audit:
			r.audit()
			audit, delay = nil, 2*delay
			if delay <= maxAuditDelay {
				audit = time.After(delay)
			}
			continue
		case <-r.moves:
		}
		r.mu.Lock()
		at := r.movedAt
		r.mu.Unlock()
		r.reconcileAfterMove(ctx, t, at)
		audit, delay = time.After(firstAuditDelay), firstAuditDelay
	}
}

// audit asks all agents once more. The rounds after a move miss the agents that were unreachable meanwhile, and they can make a check of a
// director count whose end then bypasses IPVS.
func (r *Recall) audit() {
	var servers []netip.Addr
	for _, n := range r.agentNodes() {
		servers = append(servers, n.agent.Address)
	}
	r.Ask(servers)
}

// reconcileAfterMove asks all nodes in rounds, until a late round changes nothing, or traffic moves again.
func (r *Recall) reconcileAfterMove(ctx context.Context, t Table, movedAt time.Time) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	s := newSurvey(r, t)
	var waiting []string // nodes without a response in the current round
	var last conntable.Result
	var complete atomic.Bool
	go r.suppressResetsUntil(ctx, t, complete.Load)
	for len(r.moves) == 0 && wakeup.Sleep(ctx, pollInterval) {
		elapsed := time.Since(movedAt)
		round := roundAt(elapsed)
		s.collect()
		undiscovered := r.mayLackAgents() // before the list of agents, which can grow meanwhile
		waiting = s.ask(ctx, append(r.agentNodes(), r.directorNodes(nil)...), movedAt.Add(round))
		if s.fresh || s.applied.IsZero() || last.Waiting && time.Since(s.applied) > time.Second {
			last = s.apply(ctx)
		}
		complete.Store(!undiscovered && !last.Waiting && len(s.silent(waiting)) == 0)
		if len(waiting) == 0 && round >= afterRelay {
			r.setAnswered(movedAt)
		}
		settled := !undiscovered && len(waiting) == 0 && !last.Waiting && s.changed.Before(movedAt.Add(round))
		if settled && round >= lastRound || elapsed > moveLimit {
			r.setAnswered(movedAt)
			s.recount = true // the first audit ends what this revives
			s.apply(ctx)
			break
		}
	}
	if silent := s.silent(waiting); len(silent) > 0 && time.Since(movedAt) > moveLimit {
		r.o.Event(slog.LevelWarn, "%d nodes, such as %s, have not reported their connections: those that were not synchronised may break",
			len(silent), slices.Min(silent))
	}
}

// suppressResetsUntil makes this host drop the packets of unknown connections instead of resetting them: for a few seconds, and then while
// the table is not complete, until ctx ends. It runs on its own, because a single reconciliation can take longer on a busy host.
func (r *Recall) suppressResetsUntil(ctx context.Context, t Table, complete func() bool) {
	r.SuppressResets(t)
	for wakeup.Sleep(ctx, vacancyInterval) {
		if !complete() {
			r.SuppressResets(t)
		}
	}
}

// SuppressResets makes this host drop the packets of unknown connections to its VIPs for a few seconds.
func (r *Recall) SuppressResets(t Table) {
	for group := range r.held() {
		t.SuppressResets(group)
	}
	if own := r.o.Directors()[r.o.Name].Routing; own != nil && len(own.VIPs) > 0 {
		t.SuppressResets(controller.AnycastGroup)
	}
}

// setAnswered records that the table has the connections from before a move.
func (r *Recall) setAnswered(movedAt time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.answered = movedAt
	for _, h := range r.groups {
		h.complete = h.complete || movedAt.Equal(r.movedAt) && h.until.IsZero()
	}
}

// followDirectors detects moves in the announcements of the directors, until ctx ends.
func (r *Recall) followDirectors(ctx context.Context) {
	records, stop := r.o.Node.WatchRecords(gossip.DirectorRecord)
	defer stop()
	releases, routes := make(map[string]uint64), ""
	for {
		select {
		case <-ctx.Done():
			return
		case <-records:
		}
		directors := r.o.Directors()
		fetched, released := true, false
		for name, d := range directors {
			fetched = fetched && (d.Releases != nil || name == r.o.Name)
			if d.Releases != nil && name != r.o.Name {
				released = released || *d.Releases > releases[name]
				releases[name] = *d.Releases
			}
		}
		r.fetched.Store(fetched)
		before := routes
		routes = anycastRoutes(directors)
		own := directors[r.o.Name].Routing
		rerouted := routes != before && own != nil && len(own.VIPs) > 0
		// After a split brain, the director that stays active may only learn from this that the other one had traffic.
		if holds := len(r.held()) > 0; rerouted || released && holds && !r.Recovering() {
			r.mu.Lock()
			r.moved()
			r.mu.Unlock()
		}
	}
}

// anycastRoutes describes what decides the director to which routers send a packet, for comparisons.
func anycastRoutes(directors map[string]gossip.Director) string {
	var b strings.Builder
	for _, name := range slices.Sorted(maps.Keys(directors)) {
		if x := directors[name].Routing; x != nil && len(x.VIPs) > 0 {
			fmt.Fprintln(&b, name, x.VIPs, x.Behind == "")
			for _, router := range x.Routers {
				fmt.Fprintln(&b, router.Address, router.State == speaker.Established)
			}
		}
	}
	return b.String()
}
