package director

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/controller/director/internal/peers"
	"github.com/drover-lb/drover/controller/director/internal/store"
	"github.com/drover-lb/drover/internal/problem"
)

// rejectedPacketsTTL is how long a warning about rejected packets is shown.
const rejectedPacketsTTL = time.Hour

// Problems returns the problems of the cluster that this director detects.
func (d *Director) Problems(ctx context.Context) []problem.Problem {
	return append(d.problems(), d.Voters.problems(ctx)...)
}

func (d *Director) problems() []problem.Problem {
	out := d.follower.Problems()
	for peer, when := range d.elections.events.mismatches() {
		if m, ok := d.Node.Member(peer); ok && m.State != cluster.Alive {
			continue // it may have been removed for good
		}
		out = append(out, problem.Remark.Newf("the file of %s differs in voters, groups, mode or lease (noticed %s): "+
			"votes between it and this director are ignored", peer, when.UTC().Format(time.DateTime+" MST")))
	}
	for _, name := range d.peers.Membership().Foreign {
		out = append(out, problem.Remark.New(problem.Details{Text: peers.ForeignWarning(name)}))
	}
	slices.SortFunc(out, problem.ByText)
	out = slices.Concat(out, d.custody.Problems(), d.quorum.Problems())
	here := d.store.Source()
	for r, x := range d.peers.Announcements {
		if r.State != cluster.Alive || r.Node == d.Settings.Name {
			continue
		}
		if x.StorageError != "" {
			out = append(out, problem.Storage.New(problem.Details{Node: r.Node, Text: store.CannotStore(r.Node, x.StorageError)}))
		}
		out = append(out, compareSpecs(r.Node, x.Spec, here)...)
	}
	for _, x := range d.Node.Conflicts() {
		p := problem.NameConflict.New(problem.Details{Node: x.Name, Text: x.String(), Fix: "give each node its own cluster: name"})
		if m, _ := d.Node.Member(x.Name); !x.Muted && (m.Address != x.First || m.State != cluster.Alive) {
			p.Severity = problem.Notice // the node has moved to another address
		}
		out = append(out, p)
	}
	for _, x := range d.Node.Refused() {
		if ago := time.Since(x.Last); x.Alarming() && ago < rejectedPacketsTTL {
			out = append(out, problem.Remark.Newf("%s; %s ago", x, ago.Round(time.Second)))
		}
	}
	f, _ := d.store.InForce()
	if unusedRouters(f) {
		out = append(out, problem.Remark.Newf("the file has routers (bgp:) but no VIP with announce: bgp, so none is advertised"))
	}
	return slices.Concat(out, d.syncProblems(), blockedSync(d.peers.Alive(), &f.Spec), d.vips.problems())
}

// unusedRouters reports whether a file has routers and VIPs, but none of the VIPs is advertised to the routers.
func unusedRouters(f *spec.File) bool {
	return f.BGP != nil && len(f.Spec.VIPs) > 0 && !slices.ContainsFunc(f.Spec.VIPs, func(v spec.VIP) bool { return v.Announce == spec.ByBGP })
}

// compareSpecs returns the problem with the specification of another director, if it has one.
func compareSpecs(node string, there, here gossip.Spec) []problem.Problem {
	known := there.SharedHash != "" && here.SharedHash != ""
	switch {
	case there.Error != "":
		return problem.Remark.Each(node + ": " + there.Error)
	case there.Hash == "":
		return problem.Remark.Each(node + " has no specification, its IPVS table stays unchanged")
	case there.Hash == here.Hash, here.Hash == "", known && there.SharedHash == here.SharedHash,
		here.PortableHash != "" && there.PortableHash == here.PortableHash:
		return nil
	}
	text := fmt.Sprintf("%s has a different specification: %.12s (%s), here %.12s (%s)", node, there.Hash, there.Source, here.Hash,
		here.Source)
	if copying := there.Source == "replicated" && here.Source == there.Source; copying || !known {
		return problem.Remark.Each(text)
	}
	return []problem.Problem{problem.DirectorsDiffer.New(problem.Details{Node: node, Text: text,
		Fix: "give all directors the same VIPs and services, and reload them"})}
}
