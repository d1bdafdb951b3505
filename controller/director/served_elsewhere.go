package director

import (
	"context"
	"time"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/election"
)

// electionTime is how long a failover takes after the end of the lease.
const electionTime = time.Second

// ServedElsewhere reports whether another director served a service at a time, and this one did not. Without a service, the group that
// orders changes counts. known is false while this director has no contact with an active one.
func (s *Spokesman) ServedElsewhere(ctx context.Context, service string, when time.Time) (elsewhere, known bool) {
	group := s.roles.leading()
	if service != "" {
		group = s.groupOf(service)
	}
	g := s.roles.groups[group]
	if g == nil { // of an anycast VIP
		group = s.roles.leading()
		g = s.roles.groups[group]
	}
	st, err := s.election.Status(ctx, group)
	if err != nil || st.Role == election.Active {
		return false, true
	}
	for r, x := range s.peers.Announcements {
		if r.Node != st.Holder || r.State != cluster.Alive {
			continue
		}
		a, announced := x.Activations[group]
		if !announced || a.Epoch < st.Epoch { // the announcement is from before the partition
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
