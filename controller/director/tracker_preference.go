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
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/cluster/lease"
	"github.com/drover-lb/drover/controller/director/internal/peers"
	"github.com/drover-lb/drover/controller/director/internal/store"
	"github.com/drover-lb/drover/internal/conf/notifyconf"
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
	candidates  func(group, except string) []candidate
	hasModule   func(module string) bool
}

// preference applies the optional trackers, blindness and missing kernel modules to one group.
//
// A failing optional tracker never makes a director ineligible, because the group would then be without a director until gossip noticed the
// failure of the better one. Instead, the better director requests a handover, like drover promote.
type preference struct {
	preferenceOptions
	group     string
	deferring bool // as last set in the election
	undecided bool // this director may be blind

	since     time.Time     // when the active director was first seen with a higher penalty; zero if it has none
	requested time.Time     // of the last request after since
	pause     time.Duration // from requested until the next request
}

// followTrackers publishes the state of this director's trackers, and requests the groups for which optional trackers prefer it, until ctx
// ends.
func (d *Director) followTrackers(ctx context.Context) {
	if d.Settings.Standalone {
		return
	}
	records, stopRecords := d.Node.WatchRecords(gossip.TrackersRecord.Key(), gossip.DirectorRecord.Key())
	defer stopRecords()
	members, stopMembers := d.Node.WatchMembers()
	defer stopMembers()
	o := preferenceOptions{name: d.Settings.Name, log: d.log, events: d.events, node: d.Node, peers: d.peers, election: d.Election,
		eligibility: d.Eligibility, roles: d.Roles, store: d.store, candidates: d.Standings.candidates, hasModule: d.Standings.hasModule}
	groups := make([]preference, len(d.Settings.Groups))
	for i, g := range d.Settings.Groups {
		groups[i] = preference{preferenceOptions: o, group: g}
	}
	for {
		updated := d.Eligibility.watch()
		d.Eligibility.configured.SetProven(d.peers.Trackers())
		d.Standings.modules.Store(d.Standings.missingModules())
		own, trials := d.Standings.ownTrackers(), d.Eligibility.configured.TrialProblems(d.Settings.Name)
		problems := append(trials, blindProblems(d.Settings.Name, d.crossCheck.Findings())...)
		if err := errors.Join(gossip.TrackersRecord.Publish(d.Node, own), gossip.Report(d.Node, "trackers", problems...)); err != nil {
			d.log.Warn("failed to publish the state of the trackers", "error", err)
		}
		var poll <-chan time.Time
		_, undecided := d.Standings.blindness()
		for i := range groups {
			groups[i].undecided = undecided[groups[i].group]
			if groups[i].evaluate(ctx, own) {
				poll = time.After(claimPoll)
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-updated:
			d.announceSoon() // the announcement has the eligibility
		case <-d.compared:
		case <-d.Controller.SchedulersChanged():
		case <-records:
		case <-members:
		case <-poll:
		}
	}
}

// comparePenalty reports whether another director that can serve the group has a lower penalty than own, and returns the active one if it
// has a higher one. A director that has not been seen yet counts as one whose trackers pass, so that this one does not preempt it right
// after a start.
func (p *preference) comparePenalty(own int) (deferring bool, holder candidate) {
	deferring = own > 0 && slices.ContainsFunc(p.peers.All(), func(name string) bool { _, seen := p.node.Member(name); return !seen })
	for _, c := range p.candidates(p.group, p.name) {
		deferring = deferring || c.penalty < own
		if c.active && c.penalty > own {
			holder = c
		}
	}
	return deferring, holder
}

// evaluate updates the election, and reports whether it must be called again soon even if nothing changes.
func (p *preference) evaluate(ctx context.Context, own gossip.Trackers) (poll bool) {
	ctx, cancel := context.WithTimeout(ctx, electionTimeout)
	defer cancel()
	deferring, holder := p.comparePenalty(own.Penalty(p.group))
	// Preemption would not wait for the comparison of the checks.
	deferring = deferring || own.Preempts && p.undecided
	if deferring != p.deferring {
		if p.election.Defer(ctx, p.group, deferring) != nil {
			return true
		}
		p.deferring = deferring
	}
	if holder.name == "" || p.eligibility.why(p.group) != "" {
		p.since, p.requested, p.pause = time.Time{}, time.Time{}, 0
		return false
	}
	if p.since.IsZero() {
		p.since = time.Now()
		p.eligibility.configured.RerunOptional(p.group)
	}
	// The blindness of the holder only counts if the probes of this director have proven it.
	theirs := holder.trackers
	if p.undecided || !slices.Contains(theirs.Blind[p.group], p.name) {
		holder.penalty -= theirs.BlindPenalty(p.group)
	}
	holder.penalty -= own.BlindPenalty(p.group) + own.ModulePenalty(p.group)
	// The holder may only seem to lack more modules because it is the first to apply a new service.
	unproven := theirs.ModulePenalty(p.group) > own.ModulePenalty(p.group) && !slices.ContainsFunc(theirs.Modules[p.group], p.hasModule)
	if !unproven && p.due(holder.name) && p.mayRequest(ctx, holder) {
		p.request(ctx, holder.name, theirs)
	}
	return true
}

// due reports whether all delays before a request have passed.
func (p *preference) due(holder string) bool {
	next := p.candidates(p.group, holder)
	first := len(next) == 0 || next[0].name == p.name
	_, since, _ := p.roles.Of(p.group)
	return time.Since(since) >= claimDelay && time.Since(p.requested) >= p.pause && (first || time.Since(p.since) >= claimDelay)
}

// mayRequest reports whether a handover from holder would succeed, and improve anything.
func (p *preference) mayRequest(ctx context.Context, holder candidate) bool {
	// If a shared back end fails, the trackers of all directors fail, but not at the same moment.
	if p.eligibility.configured.ConfirmedPenalty(p.group, p.since) >= holder.penalty {
		return false
	}
	// Voters would reject a director with an older specification after the holder has released the group.
	if p.store.Replicated() && p.store.Source().Version != holder.spec.Version {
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
	why := "trackers fail: " + strings.Join(names, ", ")
	if theirs.BlindPenalty(p.group) > 0 {
		why = "checks of a service fail for all real servers, although they pass here"
	}
	if modules := theirs.Modules[p.group]; len(modules) > 0 {
		why = "kernel lacks " + strings.Join(modules, ", ")
	}
	p.events.add(slog.LevelInfo, notifyconf.Tracker, "group %s: requesting a handover from %s, whose %s", p.group, holder, why)
}
