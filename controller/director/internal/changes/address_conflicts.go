package changes

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/netip"
	"slices"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/arp"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/controller/director/internal/store"
	"github.com/drover-lb/drover/internal/admin"
)

// rejectUsedAddresses rejects a change with a new VIP that is already the address of another host, because the active director would take
// over the traffic of that host.
func (s *Sequencer) rejectUsedAddresses(ctx context.Context, d *draft) error {
	f, _ := s.store.InForce()
	vips := store.NewVIPs(&f.Spec, &d.shared.Spec)
	used := s.usedAddresses(ctx, vips)
	i := slices.IndexFunc(vips, func(v spec.VIP) bool { return used[v.Prefix.Addr()] != "" })
	if i < 0 {
		return nil
	}
	a := vips[i].Prefix.Addr()
	why := fmt.Sprintf("%s is %s: must be an address that no host uses (drover apply --force accepts it)", a, used[a])
	return admin.Refuse(http.StatusBadRequest, "%v", spec.VIPError("the specification", d.content, a, why))
}

// usedAddresses returns those VIPs that other hosts use, with descriptions of these hosts.
func (s *Sequencer) usedAddresses(ctx context.Context, vips []spec.VIP) map[netip.Addr]string {
	if len(vips) == 0 {
		return nil
	}
	nodes, used := s.nodeAddresses(), make(map[netip.Addr]string)
	var claims []arp.Claim
	for _, v := range vips {
		if a := v.Prefix.Addr(); nodes[a] != "" {
			used[a] = nodes[a]
		} else if !v.IsAnycast() {
			claims = append(claims, arp.Claim{Interface: cmp.Or(v.Interface, s.store.Written().Director.Interface), Addr: a})
		}
	}
	if s.o.InUse != nil && len(claims) > 0 {
		maps.Copy(used, s.o.InUse(ctx, claims))
	}
	return used
}

// nodeAddresses returns descriptions of the cluster nodes and routers by address.
func (s *Sequencer) nodeAddresses() map[netip.Addr]string {
	out := make(map[netip.Addr]string)
	if own := s.store.Own(); own.BGP != nil {
		for _, p := range own.BGP.Peers {
			out[p.Address.WithZone("")] = "the address of a router (bgp: peers)"
		}
	}
	for _, m := range s.o.Node.Members() {
		if m.State != cluster.Left {
			out[m.Address.Addr().Unmap()] = "the address of node " + m.Name
		}
	}
	for _, v := range s.o.Settings.Voters {
		out[v.Address.Addr()] = "the address of node " + v.Name
	}
	return out
}
