package director

import (
	"fmt"
	"slices"
	"time"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/controller/spec"
	"github.com/drover-lb/drover/director/internal/peers"
	"github.com/drover-lb/drover/director/internal/store"
)

// rejectedPacketsTTL is how long a warning about rejected packets is shown.
const rejectedPacketsTTL = time.Hour

// Warnings returns the problems of the cluster that this director detects.
func (d *Director) Warnings() []string {
	out := d.follower.Warnings()
	for peer, when := range d.electionEvents.mismatches() {
		if m, ok := d.Node.Member(peer); ok && m.State != cluster.Alive {
			continue // it may have been removed for good
		}
		out = append(out, fmt.Sprintf("the file of %s differs in voters, groups, mode or lease (noticed %s): "+
			"votes between it and this director are ignored", peer, when.Format(time.DateTime)))
	}
	for _, name := range d.peers.Membership().Foreign {
		out = append(out, peers.ForeignWarning(name))
	}
	slices.Sort(out)
	out = append(out, d.custody.Warnings()...)
	here := d.store.Source()
	for r, x := range d.peers.Announcements {
		if r.State != cluster.Alive || r.Node == d.Settings.Name {
			continue
		}
		if x.StorageError != "" {
			out = append(out, store.CannotStore(r.Node, x.StorageError))
		}
		switch {
		case x.Spec.Error != "":
			out = append(out, fmt.Sprintf("%s: %s", r.Node, x.Spec.Error))
		case x.Spec.Hash == "":
			out = append(out, fmt.Sprintf("%s has no specification, its IPVS table stays unchanged", r.Node))
		case x.Spec.Hash != here.Hash && here.Hash != "":
			out = append(out, fmt.Sprintf("%s has a different specification: %.12s (%s), here %.12s (%s)", r.Node, x.Spec.Hash, x.Spec.Source, here.Hash, here.Source))
		}
	}
	for _, x := range d.Node.Conflicts() {
		out = append(out, x.String())
	}
	for _, x := range d.Node.Refused() {
		if ago := time.Since(x.Last); x.Alarming() && ago < rejectedPacketsTTL {
			out = append(out, fmt.Sprintf("%s; %s ago", x, ago.Round(time.Second)))
		}
	}
	if f, _ := d.store.InForce(); unusedRouters(f) {
		out = append(out, "the file has routers (bgp:) but no VIP with announce: bgp, so none is advertised")
	}
	out = append(out, d.syncWarnings()...)
	return append(out, d.vips.warnings()...)
}

// unusedRouters reports whether a file has routers and VIPs, but none of the VIPs is advertised to the routers.
func unusedRouters(f *spec.File) bool {
	return f.BGP != nil && len(f.Spec.VIPs) > 0 && !slices.ContainsFunc(f.Spec.VIPs, func(v spec.VIP) bool { return v.Announce == spec.ByBGP })
}
