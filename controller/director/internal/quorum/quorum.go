// Package quorum finds the hosts without which no director would get a lease. Each director announces which votes it can get, and
// evaluates the announcements of all.
package quorum

import (
	"context"
	"iter"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/election"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/cluster/lease"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
	"github.com/drover-lb/drover/internal/problem"
	"github.com/drover-lb/drover/internal/wakeup"
)

const (
	interval = time.Second
	// restartTime is how long a voter may need to restart, and to wait for the longest default lease.
	restartTime = 15 * time.Second
	// flapTime is the longest time for which a voter counts as failed if only the messages to it are lost. It then refutes that.
	flapTime = 15 * time.Second
)

// Options are the dependencies of a [Watcher].
type Options struct {
	Settings  *clusterconf.Options
	Node      *cluster.Node
	Election  *lease.Keeper
	Directors func() []string // of this cluster
	VIPs      func(group string) iter.Seq[netip.Addr]
	Log       *slog.Logger
}

// Watcher announces and evaluates the votes of a cluster.
type Watcher struct {
	o        Options
	onsets   problem.Onsets
	found    time.Time // when the last evaluation had a problem
	problems atomic.Pointer[[]problem.Problem]
}

// New returns a Watcher.
func New(o Options) *Watcher {
	w := &Watcher{o: o}
	w.problems.Store(new([]problem.Problem))
	return w
}

// Problems returns the result of the last evaluation. Callers must not modify it.
func (w *Watcher) Problems() []problem.Problem { return *w.problems.Load() }

// Run runs until ctx ends.
func (w *Watcher) Run(ctx context.Context) {
	members, stop := w.o.Node.WatchMembers()
	defer stop()
	for w.o.Settings.Mode == clusterconf.Lease {
		var groups []election.Status
		for _, name := range w.o.Settings.Groups {
			if st, err := w.o.Election.Status(ctx, name); err == nil && w.hasVIP(name, netip.Addr.IsValid) {
				groups = append(groups, st)
			}
		}
		if err := gossip.QuorumRecord.Publish(w.o.Node, w.announcement(groups)); err != nil {
			w.o.Log.Warn("failed to announce the votes of this director", "error", err)
		}
		w.problems.Store(new(w.evaluate(groups, time.Now())))
		select {
		case <-ctx.Done():
			return
		case <-members:
		case <-wakeup.After(interval):
		}
	}
}

func (w *Watcher) hasVIP(group string, matches func(netip.Addr) bool) bool {
	for vip := range w.o.VIPs(group) {
		if matches(vip) {
			return true
		}
	}
	return false
}

func (w *Watcher) alive(name string) bool {
	m, ok := w.o.Node.Member(name)
	return ok && m.State == cluster.Alive
}

func (w *Watcher) announcement(groups []election.Status) gossip.Quorum {
	q := gossip.Quorum{Missing: make(map[string]string)}
	f := w.newForecast()
	for i := range groups {
		st, voters := &groups[i], votersOf(groups[i].Voters)
		maps.Copy(q.Missing, st.Missing)
		q.Outdated = st.Outdated
		switch {
		case st.Alone:
			q.Alone = append(q.Alone, st.Group)
		case st.Role == election.Active:
			q.Leases = append(q.Leases, st.Group)
		default:
			continue
		}
		for _, name := range voters {
			if !w.alive(name) { // its grant can last for another lease
				q.Missing[name] = election.NoResponse
			}
		}
		f.holder, f.voters = st.Holder, st.Voters
		for _, name := range voters {
			if (needs(st, name, q.Missing) || name == st.Holder && f.lacksSuccessor()) && !slices.Contains(q.Needs, name) {
				q.Needs = append(q.Needs, name)
			}
		}
	}
	return q
}

// needs reports whether the restart of a voter would interrupt the service of a holder, and waiting for missing voters would avoid that.
func needs(st *election.Status, voter string, missing map[string]string) bool {
	if st.AloneUntil > lease.Now()+restartTime && voter != st.Holder {
		return false
	}
	return (st.Alone || HasMajority(st.Voters, func(v string) bool { return v != voter })) &&
		!HasMajority(st.Voters, func(v string) bool { return v != voter && missing[v] == "" })
}

// newForecast returns a forecast with the announcements of all nodes. The caller sets the fields that depend on the group.
func (w *Watcher) newForecast() *forecast {
	return &forecast{alive: w.alive, quorums: maps.Collect(gossip.QuorumRecord.Alive(w.o.Node)),
		gateways:  maps.Collect(gossip.GatewaysRecord.Alive(w.o.Node)),
		directors: slices.DeleteFunc(slices.Clone(w.o.Directors()), func(name string) bool { return !w.alive(name) })}
}

func (w *Watcher) evaluate(groups []election.Status, now time.Time) (out []problem.Problem) {
	f := w.newForecast()
	f.held = func(a netip.Addr) bool {
		return slices.ContainsFunc(groups, func(st election.Status) bool {
			return st.Holder == f.holder && w.hasVIP(st.Group, func(vip netip.Addr) bool { return vip == a })
		})
	}
	for i := range groups {
		st := &groups[i]
		f.holder, f.voters = st.Holder, st.Voters
		for _, name := range f.directors {
			if st.Holder == "" && name != w.o.Settings.Name && slices.Contains(f.quorums[name].Alone, st.Group) {
				out = append(out, problem.WithoutMajority.New(problem.Details{Node: name,
					Text: name + " serves group " + st.Group + " without a majority", Fix: "run drover status on " + name}))
			}
			if f.holder == "" && slices.Contains(f.quorums[name].Leases, st.Group) { // this director gets no answers from the voters
				f.holder = name
			}
		}
		if f.holder != "" && !st.Alone {
			out = append(out, slices.DeleteFunc(f.problems(), func(p problem.Problem) bool { return slices.Contains(out, p) })...)
		}
	}
	hasFailed := func(st election.Status) bool {
		return slices.ContainsFunc(votersOf(st.Voters), func(name string) bool {
			m, _ := w.o.Node.Member(name)
			return m.State == cluster.Failed
		})
	}
	return w.lasting(out, slices.ContainsFunc(groups, hasFailed), now)
}

// lasting returns the problems that have outlasted their grace period. A failed voter hides them, so that does not restart the period.
func (w *Watcher) lasting(out []problem.Problem, voterHasFailed bool, now time.Time) []problem.Problem {
	if len(out) > 0 {
		w.found = now
	} else if voterHasFailed && now.Sub(w.found) < flapTime {
		return nil
	}
	w.onsets.Mark(out, now)
	return slices.DeleteFunc(out, func(p problem.Problem) bool { return now.Sub(p.Since) < p.Kind().Grace })
}
