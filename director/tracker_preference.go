package director

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/election"
	"github.com/drover-lb/drover/cluster/lease"
	"github.com/drover-lb/drover/director/internal/peers"
	"github.com/drover-lb/drover/director/internal/store"
	"github.com/drover-lb/drover/internal/gossip"
	"github.com/drover-lb/drover/notify/sink"
)

const (
	// claimPoll is how often a director that is about to request a group evaluates the conditions for that.
	claimPoll = 50 * time.Millisecond
	// claimDelay is how long a director waits before it requests a group that it has just released, for example for a restart, or that a
	// better candidate should request. It is also the first pause after a request; later ones double up to maxClaimPause.
	claimDelay    = 2 * time.Second
	maxClaimPause = time.Minute
)

// standing is the rank of a director for one group.
type standing struct {
	name     string
	penalty  int // see [gossip.Trackers.Penalty]
	priority uint8
	active   bool
	preempts bool
}

// compare orders directors from the most preferred to the least.
func (s standing) compare(o standing) int {
	return cmp.Or(cmp.Compare(s.penalty, o.penalty), cmp.Compare(o.priority, s.priority), strings.Compare(s.name, o.name))
}

// ranking compares this director with the others for one group.
type ranking struct {
	deferring bool     // another director has a lower penalty
	holder    standing // the active director if this one has a lower penalty; otherwise the name is empty
	first     bool     // no other director should request the group before this one
}

// rank compares self with the other directors that can serve a group.
func rank(self standing, others []standing) ranking {
	r := ranking{first: true}
	for _, o := range others {
		r.deferring = r.deferring || o.penalty < self.penalty
		r.first = r.first && self.compare(o) < 0
		if o.active && o.penalty > self.penalty {
			r.holder = o
		}
	}
	return r
}

// preferenceOptions are the dependencies of a [preference].
type preferenceOptions struct {
	name        string // of this director
	log         *slog.Logger
	events      events
	node        *cluster.Node
	peers       *peers.Peers
	election    *lease.Keeper
	eligibility *Eligibility
	roles       *Roles
	store       *store.Store
	successors  func(group, active string) []string
}

// preference applies the optional trackers to one group.
//
// A failing optional tracker never makes a director ineligible, because the group would then be without a director until gossip noticed the
// failure of the better one. Instead, the better director requests a handover, like drover promote.
type preference struct {
	preferenceOptions
	group     string
	deferring bool // as last set in the election

	since     time.Time     // when the active director was first seen with a higher penalty; zero if it has none
	requested time.Time     // of the last request after since
	pause     time.Duration // from requested until the next request
}

// FollowTrackers publishes the state of this director's trackers, and requests the groups for which optional trackers prefer it, until ctx
// ends. Pass it to [Director.Run].
func (d *Director) FollowTrackers(ctx context.Context) {
	if d.Settings.Standalone {
		return
	}
	records, stopRecords := d.Node.WatchRecords(gossip.TrackersRecord.Key(), gossip.DirectorRecord.Key())
	defer stopRecords()
	members, stopMembers := d.Node.WatchMembers()
	defer stopMembers()
	o := preferenceOptions{name: d.Settings.Name, log: d.log, events: d.events, node: d.Node, peers: d.peers, election: d.Election,
		eligibility: d.Eligibility, roles: d.Roles, store: d.store, successors: d.Ranking}
	groups := make([]preference, len(d.Settings.Groups))
	for i, g := range d.Settings.Groups {
		groups[i] = preference{preferenceOptions: o, group: g}
	}
	for {
		updated := d.Eligibility.watch()
		trackers, others := d.peers.Trackers(), d.peers.Others()
		d.Eligibility.configured.SetProven(trackers)
		own, trials := d.ownTrackers(), d.Eligibility.configured.TrialProblems(d.Settings.Name)
		if err := errors.Join(gossip.TrackersRecord.Publish(d.Node, own), gossip.Report(d.Node, "trackers", trials...)); err != nil {
			d.log.Warn("failed to publish the state of the trackers", "error", err)
		}
		var poll <-chan time.Time
		for i := range groups {
			if groups[i].evaluate(ctx, own, trackers, others) {
				poll = time.After(claimPoll)
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-updated:
			d.announceSoon() // the announcement has the eligibility
		case <-records:
		case <-members:
		case <-poll:
		}
	}
}

// rivals returns the other directors that can serve the group. A director that has not been seen yet counts as one whose trackers pass, so
// that this one does not preempt it right after a start.
func (p *preference) rivals(trackers map[string]gossip.Trackers, others map[string]gossip.Director) (out []standing) {
	eligible := p.successors(p.group, p.name)
	for _, name := range p.peers.All() {
		if _, seen := p.node.Member(name); !seen || slices.Contains(eligible, name) {
			t, a := trackers[name], others[name]
			out = append(out, standing{name: name, penalty: t.Penalty(p.group), priority: t.Priority, active: slices.Contains(a.Active, p.group)})
		}
	}
	return out
}

// evaluate updates the election, and reports whether it must be called again soon even if nothing changes.
func (p *preference) evaluate(ctx context.Context, own gossip.Trackers, trackers map[string]gossip.Trackers,
	others map[string]gossip.Director) (poll bool) {
	ctx, cancel := context.WithTimeout(ctx, electionTimeout)
	defer cancel()
	r := rank(standing{name: p.name, penalty: own.Penalty(p.group), priority: own.Priority}, p.rivals(trackers, others))
	if r.deferring != p.deferring {
		if p.election.Defer(ctx, p.group, r.deferring) != nil {
			return true
		}
		p.deferring = r.deferring
	}
	if r.holder.name == "" || p.eligibility.why(p.group) != "" {
		p.since, p.requested, p.pause = time.Time{}, time.Time{}, 0
		return false
	}
	if p.since.IsZero() {
		p.since = time.Now()
		p.eligibility.configured.RerunOptional(p.group)
	}
	if p.due(r) && p.mayRequest(ctx, r.holder, others[r.holder.name].Spec) {
		p.request(ctx, r.holder.name, trackers[r.holder.name])
	}
	return true
}

// due reports whether all delays before a request have passed.
func (p *preference) due(r ranking) bool {
	_, since, _ := p.roles.Of(p.group)
	return time.Since(since) >= claimDelay && time.Since(p.requested) >= p.pause && (r.first || time.Since(p.since) >= claimDelay)
}

// mayRequest reports whether a handover from holder would succeed, and improve anything.
func (p *preference) mayRequest(ctx context.Context, holder standing, theirs gossip.Spec) bool {
	// If a shared back end fails, the trackers of all directors fail, but not at the same moment.
	if p.eligibility.configured.ConfirmedPenalty(p.group, p.since) >= holder.penalty {
		return false
	}
	// Voters would reject a director with an older specification after the holder has released the group.
	if p.store.Replicated() && p.store.Source().Version != theirs.Version {
		return false
	}
	st, err := p.election.Status(ctx, p.group)
	return err == nil && st.Role == election.Standby && st.Holder == holder.name
}

// request asks the active director to hand over the group.
func (p *preference) request(ctx context.Context, holder string, theirs gossip.Trackers) {
	first := p.pause == 0
	p.requested, p.pause = time.Now(), min(max(2*p.pause, claimDelay), maxClaimPause)
	if err := p.election.Promote(ctx, p.group, false); err != nil {
		p.log.Error("failed to request a group; retrying", "group", p.group, "error", err)
	}
	if !first {
		return
	}
	var names []string
	for _, t := range theirs.List {
		if !t.Required && t.Fails(p.group) {
			names = append(names, t.Name)
		}
	}
	p.events.add(slog.LevelInfo, sink.Tracker, "group %s: requesting a handover from %s, whose trackers fail: %s", p.group, holder,
		strings.Join(names, ", "))
}
