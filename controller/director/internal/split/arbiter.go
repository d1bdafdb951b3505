package split

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"github.com/drover-lb/drover/arp"
	"github.com/drover-lb/drover/arp/frame"
	"github.com/drover-lb/drover/cluster/election"
	"github.com/drover-lb/drover/cluster/lease"
	"github.com/drover-lb/drover/controller/director/internal/peers"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
	"github.com/drover-lb/drover/internal/wakeup"
)

// maxUnannounced is for how long answers count without an announcement. A live holder sends one every minute, whereas a switch that
// answers from its cache, or a host with a permanent address, does not.
const maxUnannounced = 5 * arp.DefaultRefresh / 2

// ArbiterOptions are the dependencies of an [Arbiter].
type ArbiterOptions struct {
	Settings *clusterconf.Options
	Election *lease.Keeper
	Peers    *peers.Peers
	Memory   *Memory
	Tracker  *Tracker
	Claims   func(group string) []arp.Claim // the VIPs of a group
	GroupOf  func(vip netip.Addr) string    // "" for other addresses
	Probe    Prober                         // nil: ARP requests and neighbour solicitations
	// Announce announces the VIPs of a group at once, and Defend with a growing delay. Neither may block.
	Announce, Defend func(group string)
}

// Arbiter probes for the VIPs while no adverts arrive, and reports to the election which director answers.
type Arbiter struct {
	o      ArbiterOptions
	groups map[string]*watch
}

// watch is the state of one group. Times are from [lease.Now].
type watch struct {
	group       string
	announcedAt atomic.Int64  // when another director last announced a VIP
	wake        chan struct{} // capacity 1

	// Only Run uses the following fields.
	handledAt time.Duration // the last announcedAt that step has seen
	probeAt   time.Duration // the earliest time of the next probe
	rival     sighting
}

// sighting is a director that has answered all probes since some time.
type sighting struct {
	name         string // "": there is none
	since, until time.Duration
	hostAnswers  bool // for its own address, on the link of the VIPs
	challenged   bool // this director has announced the VIPs to it
}

// NewArbiter returns an Arbiter.
func NewArbiter(o ArbiterOptions) *Arbiter {
	if o.Probe == nil {
		o.Probe = probeLink
	}
	a := &Arbiter{o: o, groups: make(map[string]*watch)}
	for _, g := range o.Settings.Groups {
		a.groups[g] = &watch{group: g, wake: make(chan struct{}, 1)}
	}
	return a
}

// Observe implements [arp.Watcher.Observe].
func (a *Arbiter) Observe(c arp.Claim, mac frame.MAC, kind frame.Kind) {
	if kind != frame.Announced {
		return
	}
	name := a.o.Memory.Owner(mac.String())
	if name == "" {
		return
	}
	if w := a.groups[a.o.GroupOf(c.Addr)]; w != nil {
		a.o.Memory.update(func(f *facts) {
			p := f.Peers[name]
			p.Announces = true
			f.Peers[name] = p
		})
		w.announcedAt.Store(int64(lease.Now()))
		wakeup.Signal(w.wake)
	}
}

// Handles reports whether the claim to a VIP of this director needs no other response: it is from a peer that may be active too, or could
// be from one that this director has never met. A request from a peer that has announced nothing is from the real server on its host.
func (a *Arbiter) Handles(c arp.Conflict) bool {
	if a.o.Memory.Owner(c.MAC.String()) == "" {
		return len(a.o.Memory.snapshot().Peers) < len(a.o.Peers.All())
	}
	w := a.groups[a.o.GroupOf(c.Addr)]
	return c.Kind != frame.AskedAsOwner || w != nil && lease.Now()-time.Duration(w.announcedAt.Load()) < claimQuiet
}

// Run watches a group until ctx ends.
func (a *Arbiter) Run(ctx context.Context, group string) {
	w := a.groups[group]
	for {
		st, err := a.o.Election.Status(ctx, group)
		if err != nil {
			return
		}
		a.step(ctx, w, &st)
		pause := min(a.o.Settings.Lease/4, probeInterval) // the election does not report missing adverts
		if w.rival.name != "" {
			pause = w.probeAt - lease.Now()
		}
		select {
		case <-ctx.Done():
			return
		case <-w.wake:
		case <-time.After(pause):
		}
	}
}

// step probes for the VIPs of a group if that is due.
func (a *Arbiter) step(ctx context.Context, w *watch, st *election.Status) {
	active, announcedAt := st.Role == election.Active, time.Duration(w.announcedAt.Load())
	claimed := active && announcedAt > max(w.handledAt, st.Since)
	w.handledAt = announcedAt
	if !st.NoAdverts {
		a.endSighting(ctx, w)
		w.probeAt = 0
		if claimed { // the peer receives no adverts, or one of the two would have yielded
			a.o.Announce(w.group)
		}
		return
	}
	if !a.probeDue(w, st, claimed) {
		return
	}
	answered := a.probe(ctx, w, st.BaseLease)
	w.probeAt = lease.Now() + probeInterval
	switch {
	case answered && active:
		a.resolve(ctx, w, st.Since)
	case w.rival.name != "":
	case claimed:
		a.o.Defend(w.group)
	case active || !st.Eligible:
		w.probeAt += idleInterval
	}
}

// probeDue reports whether to probe now for a group without adverts. claimed means that a peer has announced a VIP of this director.
func (a *Arbiter) probeDue(w *watch, st *election.Status, claimed bool) bool {
	waited := lease.Now() >= w.probeAt
	switch {
	case w.rival.name != "":
		return waited
	case claimed:
		return true
	case !slices.ContainsFunc(slices.Collect(maps.Values(a.o.Memory.snapshot().Peers)), func(p peer) bool { return p.Announces }):
		return false
	case st.Role == election.Active:
		return waited && len(a.o.Peers.Live()) < len(a.o.Peers.All())
	}
	return waited || st.Eligible && lease.Now()-st.Since < probeWindow // it may take over soon
}

// probe updates the sighting of a group, and reports whether a live director has answered. A host that answers nothing at all may only be
// paused, so its sighting lasts for tolerance.
func (a *Arbiter) probe(ctx context.Context, w *watch, tolerance time.Duration) bool {
	claims := a.o.Claims(w.group)
	name, err := a.responder(ctx, probeWindow, claims...)
	if name == "" && err == nil && len(claims) > 0 && w.rival.hostAnswers && lease.Now() < w.rival.until {
		if silent, err := a.hostSilent(ctx, w.rival.name, claims[0].Interface); silent && err == nil {
			return false
		}
		name, _ = a.responder(ctx, probeWindow/6, claims...) // its pause may just have ended
	}
	if name == "" {
		a.endSighting(ctx, w)
		return false
	}
	now, first := lease.Now(), name != w.rival.name
	if first {
		w.rival = sighting{name: name, since: now}
	}
	if now-max(w.rival.since, w.handledAt) > maxUnannounced {
		return false
	}
	w.rival.until = now + max(tolerance, time.Second)
	_ = a.o.Election.SetPeerServing(ctx, w.group, name, w.rival.until) // calls of the election only fail when the director stops
	if first {
		silent, _ := a.hostSilent(ctx, name, claims[0].Interface)
		w.rival.hostAnswers = !silent
	}
	return true
}

func (a *Arbiter) endSighting(ctx context.Context, w *watch) {
	if w.rival.name != "" {
		w.rival = sighting{}
		_ = a.o.Election.SetPeerServing(ctx, w.group, "", 0)
	}
}

// resolve decides between this director, which has been active since a time, and a rival that answers too.
//
// Both first leave time for adverts, with which the election would decide better. The one with the higher rank then announces the VIPs
// once, and the other concedes to that proof of a live process. A rival that keeps announcing has been forced, or does not know this
// director, so it wins despite its rank.
func (a *Arbiter) resolve(ctx context.Context, w *watch, activeSince time.Duration) {
	a.o.Tracker.Contested(w.group)
	o, began := a.o.Settings, max(w.rival.since, activeSince)
	settle := time.Second + o.Lease/2 // hosts repeat the ARP requests for each other every second
	challengeAt, proofFrom := began+settle, began+4*settle
	if p := a.o.Memory.snapshot().Peers[w.rival.name].Priority; p == 0 || p > o.Priority || p == o.Priority && w.rival.name < o.Name {
		challengeAt, proofFrom = began+2*settle, began-settle
	}
	switch now := lease.Now(); {
	case now >= began+settle && w.handledAt > proofFrom:
		_ = a.o.Election.Concede(ctx, w.group)
	case now >= challengeAt && !w.rival.challenged:
		w.rival.challenged = true
		a.o.Announce(w.group)
	}
}
