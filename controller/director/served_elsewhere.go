package director

import (
	"context"
	"time"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/election"
	"github.com/drover-lb/drover/cluster/gossip"
)

// electionTime is how long a failover takes after the end of the lease.
const electionTime = time.Second

// activations returns since when this director has been active for its groups.
func (r *Roles) activations() map[string]gossip.Activation {
	out := make(map[string]gossip.Activation)
	for name, g := range r.groups {
		if now, since, _ := g.get(); now.Role == election.Active {
			out[name] = gossip.Activation{Epoch: now.Epoch, Since: since.UTC()}
		}
	}
	return out
}

// ServedElsewhere reports whether another director served a service at a time, and this one did not. Without a service, the group that
// orders changes counts. known is false while this director has no contact with an active one.
func (d *Director) ServedElsewhere(ctx context.Context, service string, when time.Time) (elsewhere, known bool) {
	group := d.Roles.leading()
	if service != "" {
		group = d.groupOf(service)
	}
	g := d.Roles.groups[group]
	if g == nil { // of an anycast VIP
		group = d.Roles.leading()
		g = d.Roles.groups[group]
	}
	st, err := d.Election.Status(ctx, group)
	if err != nil || st.Role == election.Active {
		return false, true
	}
	for r, x := range d.peers.Announcements {
		if r.Node != st.Holder || r.State != cluster.Alive {
			continue
		}
		a, announced := x.Activations[group]
		if !announced || a.Epoch < st.Epoch { // the announcement is from before the partition, or from a release up to 0.8
			break
		}
		g.mu.Lock()
		defer g.mu.Unlock()
		return !when.Before(servedSince(a.Since, g.lost, max(st.Lease, st.BaseLease))), true
	}
	return false, false
}

// servedSince returns from when on the view of a successor counts, which became active at a time. If it did so in an ordinary failover
// after this director had lost its role, that includes the failover, and the lease in which this director was already cut off.
func servedSince(active, lost time.Time, lease time.Duration) time.Time {
	if lost.IsZero() || active.Sub(lost).Abs() > lease+electionTime {
		return active
	}
	return lost.Add(-lease)
}
