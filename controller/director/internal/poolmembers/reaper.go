package poolmembers

import (
	"context"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/api/spec/edit"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/wakeup"
)

const (
	// keepLeft is how long a member that has left, or has lost its address to another one, stays in tables and metrics.
	keepLeft = 5 * time.Minute
	// reapInterval is how often a director searches for members to forget.
	reapInterval = 2 * time.Second
)

// Options are the dependencies of a [Reaper].
type Options struct {
	Node        *cluster.Node
	Memory      *Memory           // may be nil
	Spec        func() *spec.Spec // in force, with the members of pools
	Written     func() *spec.Spec // without members and sources
	Health      func() health.View
	Voters      func() []string
	Active      func() bool                       // this director holds a group
	Others      func() map[string]gossip.Director // the other live directors
	ForgetAfter func() time.Duration
	Event       func(level slog.Level, format string, args ...any) // must not block
}

// Reaper forgets the members of pools that are gone, after some time or on request.
type Reaper struct {
	o       Options
	failing map[string]time.Time // since when the agent and the checks of a member have failed; used only by Run
}

// NewReaper returns a reaper.
func NewReaper(o Options) *Reaper { return &Reaper{o: o} }

// member is a member of a pool in any state.
type member struct {
	name       string
	agent      gossip.Agent
	state      cluster.State
	replaced   bool // another node has its address
	remembered bool
}

// departed reports whether the member no longer belongs to any service.
func (m *member) departed() bool { return m.state == cluster.Left || m.replaced }

func (r *Reaper) members() (out []member) {
	records, owners := gossip.AgentRecord.All(r.o.Node), make(map[string]bool)
	for record := range gossip.Agents(r.o.Node) {
		owners[record.Node] = true
	}
	for record, a := range records {
		if a.IsMember() {
			out = append(out, member{name: record.Node, agent: *a, state: record.State, replaced: !owners[record.Node]})
		}
	}
	for name, a := range r.o.Memory.Remembered() {
		if !owners[name] {
			out = append(out, member{name: name, agent: a, state: cluster.Failed, remembered: true})
		}
	}
	return out
}

// Run forgets members until ctx ends.
func (r *Reaper) Run(ctx context.Context) {
	started := time.Now()
	for {
		select {
		case <-ctx.Done():
			return
		case <-wakeup.After(reapInterval):
		}
		connected := r.reachesMajority()
		if !connected {
			started, r.failing = time.Now(), nil
		}
		r.reap(started, time.Now(), connected)
	}
}

// reachesMajority reports whether most voters are alive. Otherwise this director may be partitioned from members that serve.
func (r *Reaper) reachesMajority() bool {
	voters, alive := r.o.Voters(), 0
	for _, name := range voters {
		if m, ok := r.o.Node.Member(name); ok && m.State == cluster.Alive {
			alive++
		}
	}
	return 2*alive > len(voters)
}

func (r *Reaper) reap(started, now time.Time, mayForget bool) {
	before, all, checks := r.failing, r.members(), sync.OnceValue(r.results)
	r.failing = make(map[string]time.Time)
	for i := range all {
		m := &all[i]
		if m.state == cluster.Alive {
			continue
		}
		fails := !m.departed() && checks().of(m) == failing
		since, known := before[m.name]
		if !known {
			since = now
		}
		if fails {
			r.failing[m.name] = since
		}
		switch {
		case !mayForget:
		case m.remembered && r.forgottenElsewhere(m.name, fails):
			_ = r.forget(m, all) // an error means that it has just returned
		case !r.o.Active():
		case m.departed() && r.o.Node.Absence(m.name) >= r.keepFor(m):
			_ = r.forget(m, all)
		case m.remembered && now.Sub(started) >= r.o.ForgetAfter() && checks().of(m) == unchecked: // it gets no clients
			_ = r.forget(m, all)
		case fails && now.Sub(since) >= r.o.ForgetAfter() && r.forget(m, all) == nil:
			r.o.Event(slog.LevelInfo, "%s is forgotten, because its agent and its checks have failed for %s", m.name, r.o.ForgetAfter())
		}
	}
	r.report(all)
}

// keepFor returns how long a departed member is remembered. One that has left for a reboot is missing once that is overdue.
func (r *Reaper) keepFor(m *member) time.Duration {
	if !m.replaced && gossip.IsRebooting(r.o.Node, m.name) {
		return gossip.MaxReboot + r.o.ForgetAfter()
	}
	return keepLeft
}

// forgottenElsewhere reports whether a remembered member was forgotten while this director was down: another director neither has its
// record nor remembers it. That one may have an outdated file, so this only applies if the member gets no clients anyway.
func (r *Reaper) forgottenElsewhere(name string, fails bool) bool {
	others := r.o.Others()
	return slices.ContainsFunc(gossip.RememberedRecord.Raw(r.o.Node), func(record cluster.Record) bool {
		names, err := gossip.RememberedRecord.Decode(r.o.Node, &record)
		other, alive := others[record.Node]
		unused := fails || len(other.Active) > 0 && !r.o.Active()
		return alive && unused && err == nil && !slices.Contains(names, name)
	})
}

// forget removes a member on all nodes, after the earlier owners of its address, which would otherwise get it back.
func (r *Reaper) forget(m *member, all []member) error {
	for i := range all {
		if earlier := &all[i]; earlier.replaced && earlier != m && earlier.agent.Address == m.agent.Address {
			_ = r.forget(earlier, nil)
		}
	}
	if slices.Contains(r.o.Voters(), m.name) { // it remains a node of the cluster
		return r.o.Node.Retract(m.name, gossip.AgentRecord.Key())
	}
	return r.o.Node.Forget(m.name)
}

// Forget forgets a member that has left, or whose agent is unreachable and that passes no check. name is "" if there is no
// such member. The error is an [*admin.Error].
func (r *Reaper) Forget(server edit.ServerRef, dryRun bool) (name string, pools []string, err error) {
	all := r.members()
	i := slices.IndexFunc(all, func(m member) bool {
		return m.name == server.Name || !m.replaced && slices.Contains(m.agent.Addresses(), server.Addr)
	})
	if i < 0 {
		return "", nil, nil
	}
	m := &all[i]
	switch {
	case m.state == cluster.Failed && !m.replaced && r.results().of(m) == passing:
		return "", nil, admin.Refuse(http.StatusUnprocessableEntity, "%s is a member of the pool %s, and passes its checks although its agent "+
			"is unreachable: run drover server drain %[1]s, and shut it down first", m.name, m.agent.Pool)
	case m.state == cluster.Alive, !dryRun && r.forget(m, all) != nil:
		return "", nil, admin.Refuse(http.StatusUnprocessableEntity, "%s is a member of the pool %s, and its agent is running: "+
			"run drover server drain %[1]s, and stop drover-realserver there first", m.name, m.agent.Pool)
	}
	return m.name, m.agent.AllPools(), nil
}
