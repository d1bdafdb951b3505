package director

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"time"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/election"
	"github.com/drover-lb/drover/cluster/lease"
	"github.com/drover-lb/drover/controller/director/internal/peers"
	"github.com/drover-lb/drover/controller/director/internal/store"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
)

// minSettle is the minimum time for which a standby director waits to find out whether the active one is still alive.
const minSettle = time.Second

// Spokesman decides whether this director sends the notification for an event.
type Spokesman struct {
	o        *clusterconf.Options
	election *lease.Keeper
	peers    *peers.Peers
	store    *store.Store
	roles    *roleTable
}

// Active returns the groups for which this director is active. It does not block.
func (s *Spokesman) Active() []string { return s.roles.Active() }

// Speaks reports whether this director must send the notification for an event that all directors see, so that it is sent only once. For an
// event with a service, the active director for the group of the service sends it, otherwise the one that orders changes. active contains
// the groups for which this director was active at the time of the event. Speaks can take some seconds.
func (s *Spokesman) Speaks(ctx context.Context, service string, when time.Time, active []string) bool {
	group := s.roles.leading()
	if service != "" {
		group = s.groupOf(service)
	}
	if slices.Contains(active, group) {
		return true
	}
	// Another director must send it, unless it died before it could. In that case, its lease expires soon.
	before := s.holders(ctx, group)
	if _, since, _ := s.roles.Of(group); before.active == s.o.Name && since.After(when) {
		// The event was queued behind others while another director was active. That director has sent it, unless it died while active.
		return len(before.claimants) > 0 || len(before.live) == 1
	}
	s.settle(ctx, group, when.Add(max(minSettle, 2*before.lease)))
	return speaks(s.o.Name, before.active, s.holders(ctx, group))
}

// settle waits until end, but no longer than minSettle once this director is active for the group. After a handover, the previous director
// has announced the change by then, and a long lease does not delay notifications for later events of the group.
func (s *Spokesman) settle(ctx context.Context, group string, end time.Time) {
	timer := time.NewTimer(time.Until(end))
	defer timer.Stop()
	now, _, changed := s.roles.Of(group)
	for {
		if now.Role == election.Active {
			timer.Reset(min(time.Until(end), minSettle))
			changed = nil
		}
		select {
		case <-timer.C:
			return
		case <-ctx.Done():
			return
		case <-changed:
			now, _, changed = s.roles.Of(group)
		}
	}
}

// holders describes which directors may be active for a group, as far as this one knows.
type holders struct {
	active    string   // "" if none is known
	claimants []string // directors that are active according to their last announcement: the active one, and those that died while active
	live      []string // live directors, including this one
	lease     time.Duration
}

func (s *Spokesman) holders(ctx context.Context, group string) holders {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), minRoleTimeout)
	defer cancel()
	h := holders{live: append(s.peers.Live(), s.o.Name), lease: s.o.Lease}
	if st, err := s.election.Status(ctx, group); err == nil {
		h.active, h.lease = st.Holder, max(h.lease, st.Lease, st.BaseLease)
		if st.Role == election.Active {
			h.active = s.o.Name
		}
	}
	for r, x := range s.peers.Announcements {
		if r.Node == s.o.Name || r.State == cluster.Left || !slices.Contains(x.Active, group) {
			continue
		}
		h.claimants = append(h.claimants, r.Node)
		if r.State == cluster.Alive {
			h.active = cmp.Or(h.active, r.Node)
		}
	}
	return h
}

// speaks reports whether self must send the notification for an event that happened while before was active and self was not. now contains
// the holders a while later.
func speaks(self, before string, now holders) bool {
	switch {
	case before == self: // self became active at that moment
		return true
	case before != "" && (now.active == before || !slices.Contains(now.claimants, before)): // before is still active, or has stepped down gracefully
		return false
	case now.active != "" && now.active != before:
		return now.active == self
	}
	first := "" // no director is active
	for _, name := range now.live {
		if name != before && (first == "" || name < first) {
			first = name
		}
	}
	return first == self
}

// groupOf returns the group of a service's VIP. A service without a VIP, for example one by firewall mark, belongs to the first group.
func (s *Spokesman) groupOf(service string) string {
	f, _ := s.store.InForce()
	var addr netip.Addr
	for i := range f.Spec.Services {
		if f.Spec.Services[i].Name == service {
			addr = f.Spec.Services[i].VIP()
		}
	}
	for i := range f.Spec.VIPs {
		if f.Spec.VIPs[i].Prefix.Addr() == addr {
			return f.Spec.VIPs[i].Group
		}
	}
	return s.roles.leading()
}
