package director

import (
	"iter"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster/election"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
	"github.com/drover-lb/drover/internal/wakeup"
)

// roleTable has the role of this director for each group of VIPs, as the election has decided it. It is safe for concurrent use.
type roleTable struct {
	settings *clusterconf.Options
	groups   map[string]*role // contains all groups from the start
}

// newRoleTable returns the roles of a director that has just started.
func newRoleTable(o *clusterconf.Options) *roleTable {
	r := &roleTable{settings: o, groups: make(map[string]*role)}
	for _, g := range o.Groups {
		r.groups[g] = &role{group: g, updated: make(chan struct{}, 1), since: time.Now(), changed: make(chan struct{}),
			now: election.RoleChange{Group: g, Role: election.Standby, Why: "just started"}}
	}
	return r
}

// role is the role of this director for one group, as decided by the election.
type role struct {
	group   string
	updated chan struct{} // capacity 1

	mu      sync.Mutex // guards what follows
	now     election.RoleChange
	applied election.RoleChange // the last role that follow has applied to the kernel; Group is empty before the first
	since   time.Time           // of now.Role
	lost    time.Time           // when this director last had to give the group up; zero after a handover
	changed chan struct{}       // closed at the next change
}

func (r *role) set(c election.RoleChange) {
	r.mu.Lock()
	if r.now.Role != c.Role || r.since.IsZero() {
		r.since = time.Now()
	}
	if c.Role == election.Yielding {
		r.lost = time.Time{}
		if !c.Planned {
			r.lost = r.since
		}
	}
	r.now = c
	close(r.changed)
	r.changed = make(chan struct{})
	r.mu.Unlock()
	wakeup.Signal(r.updated)
}

// setApplied records that the kernel has a role, or has rejected it for so long that this director continues without it.
func (r *role) setApplied(c election.RoleChange, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.applied != c && (err == nil || time.Since(r.since) >= maxIncomplete) {
		r.applied = c
		close(r.changed)
		r.changed = make(chan struct{})
	}
}

func (r *role) get() (now election.RoleChange, since time.Time, changed <-chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.now, r.since, r.changed
}

// Of returns the role for a group, and since when it has applied. changed is closed when the role may have changed.
func (r *roleTable) Of(group string) (now election.RoleChange, since time.Time, changed <-chan struct{}) {
	return r.groups[group].get()
}

// Active returns the groups for which this director is active. It does not block.
func (r *roleTable) Active() []string {
	var out []string
	for _, g := range r.settings.Groups {
		if r.isActive(g) {
			out = append(out, g)
		}
	}
	return out
}

// GroupOf returns the election group for a group of VIPs. A standalone director has one for all of them.
func (r *roleTable) GroupOf(group string) string {
	if r.settings.Standalone {
		return r.leading()
	}
	return group
}

func (r *roleTable) isActive(group string) bool {
	g := r.groups[r.GroupOf(group)]
	if g == nil {
		return false
	}
	now, _, _ := g.get()
	return now.Role == election.Active
}

// activeEpoch returns the epoch in which this director has won the election of a group; 0 if it is not active, or has no majority.
func (r *roleTable) activeEpoch(group string) uint64 {
	if g := r.groups[r.GroupOf(group)]; g != nil {
		if now, _, _ := g.get(); now.Role == election.Active && !now.Alone {
			return now.Epoch
		}
	}
	return 0
}

// Leading returns the role for the group whose active director orders changes of the specification.
func (r *roleTable) Leading() (now election.RoleChange, changed <-chan struct{}) {
	now, _, changed = r.Of(r.leading())
	return now, changed
}

func (r *roleTable) leading() string { return slices.Min(r.settings.Groups) }

// activations returns since when this director has been active for its groups.
func (r *roleTable) activations() map[string]gossip.Activation {
	out := make(map[string]gossip.Activation)
	for name, g := range r.groups {
		if now, since, _ := g.get(); now.Role == election.Active {
			out[name] = gossip.Activation{Epoch: now.Epoch, Since: since.UTC()}
		}
	}
	return out
}

// vipsOfGroup returns the VIPs that follow the role for a group, sorted.
func (r *roleTable) vipsOfGroup(f *spec.File, group string) []netip.Addr {
	return slices.SortedFunc(r.eachVIP(f, group), netip.Addr.Compare)
}

// eachVIP yields the same VIPs in the order of the file.
func (r *roleTable) eachVIP(f *spec.File, group string) iter.Seq[netip.Addr] {
	return func(yield func(netip.Addr) bool) {
		for i := range f.Spec.VIPs {
			if v := &f.Spec.VIPs[i]; !v.IsAnycast() && r.GroupOf(v.Group) == group && !yield(v.Prefix.Addr()) {
				return
			}
		}
	}
}
