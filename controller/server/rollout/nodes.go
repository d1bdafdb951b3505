package rollout

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/api/spec/timelimit"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/cluster/replica"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/phrase"
	"github.com/drover-lb/drover/internal/wakeup"
)

const (
	// askTimeout limits the previews of all nodes together. maxAsking previews are in progress at a time.
	askTimeout = 3 * time.Second
	maxAsking  = 64
	// rejectionDelay is how long a rejection must last. Nodes retry each second, so an earlier cause may have been fixed already.
	rejectionDelay = 1500 * time.Millisecond
	// minWait lets the announcements of many nodes accumulate before they are read.
	minWait = 10 * time.Millisecond
	// maxReason limits the reason of a node, in bytes.
	maxReason = 500
)

// target is a node that a change concerns. Its State is "" until it has been asked.
type target struct {
	admin.Node
	preview        gossip.Preview
	added          []netip.Addr        // the new VIPs of an agent
	uncovered      map[string][]string // see [gossip.Previewed]
	rejectingSince time.Time
}

// targets returns the nodes for which a specification differs from the one in force. Drains concern none, and neither does nil.
func (r *Rollout) targets(next *spec.Spec) []*target {
	if next == nil {
		return nil
	}
	present := &r.o.Specification.Written().Spec
	out := slices.Concat(r.distributorTargets(present.Distribution, next.Distribution), r.agentTargets(present, next))
	slices.SortFunc(out, func(a, b *target) int { return strings.Compare(a.Name, b.Name) })
	return out
}

func newTarget(record *cluster.Record, kind string, preview gossip.Preview) *target {
	t := &target{Node: admin.Node{Name: record.Node, Kind: kind}, preview: preview}
	if record.State != cluster.Alive {
		t.State, t.Reason = admin.NodeUnknown, "it is down"
	}
	return t
}

func (r *Rollout) distributorTargets(present, next spec.Distribution) (out []*target) {
	preview := gossip.Preview{Present: shareOf(&present), Next: shareOf(&next)}
	present.Drained, next.Drained, present.SelfDrained, next.SelfDrained = nil, nil, nil, nil
	if present.Equal(&next) {
		return nil
	}
	for record, d := range gossip.DistributorRecord.All(r.o.Node) {
		if d.Version == "" && d.Error == "" && d.Routes > 0 { // its own file has the routes
			continue
		}
		t := newTarget(record, admin.Distributor, preview)
		t.Version = r.o.Specification.Named(d.Version)
		out = append(out, t)
	}
	return out
}

func shareOf(d *spec.Distribution) gossip.Share {
	if d.Empty() {
		return gossip.Share{}
	}
	return gossip.Share{Distribution: string(d.Format())}
}

// agentTargets returns the agents whose pools get new VIPs.
func (r *Rollout) agentTargets(present, next *spec.Spec) (out []*target) {
	before, after := present.Pools(), next.Pools()
	for record, a := range gossip.Agents(r.o.Node) {
		had, has := vipsOf(before, a.AllPools()), vipsOf(after, a.AllPools())
		added := slices.DeleteFunc(slices.Clone(has), func(vip netip.Addr) bool {
			_, found := slices.BinarySearchFunc(had, vip, netip.Addr.Compare)
			return found
		})
		if len(added) > 0 {
			t := newTarget(record, admin.Agent, gossip.Preview{Present: gossip.Share{VIPs: had}, Next: gossip.Share{VIPs: has}})
			t.added = added
			out = append(out, t)
		}
	}
	return out
}

func vipsOf(byPool map[string][]netip.Addr, pools []string) (out []netip.Addr) {
	for _, pool := range pools {
		out = append(out, byPool[pool]...)
	}
	slices.SortFunc(out, netip.Addr.Compare)
	return slices.Compact(out)
}

// stillRejecting returns the live distributors that reject the version in force.
func (r *Rollout) stillRejecting() (out []*target) {
	for name, d := range gossip.DistributorRecord.Alive(r.o.Node) {
		if d.Rejected != "" {
			out = append(out, &target{Node: admin.Node{Name: name, Kind: admin.Distributor, State: admin.NodeRejects}})
		}
	}
	return out
}

// ask sends their previews to the live targets. It returns the targets except for those that do not use the specification.
func (r *Rollout) ask(ctx context.Context, targets []*target) []*target {
	vips := 0
	for _, t := range targets {
		vips = max(vips, len(t.added))
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout+timelimit.ForVIPs(vips))
	defer cancel()
	var group errgroup.Group
	group.SetLimit(maxAsking)
	for _, t := range targets {
		if t.State == "" {
			group.Go(func() error { r.askOne(ctx, t); return nil })
		}
	}
	_ = group.Wait() // the targets have the errors
	return slices.DeleteFunc(targets, func(t *target) bool { return t.State == "" })
}

func (r *Rollout) askOne(ctx context.Context, t *target) {
	out, err := gossip.PreviewCall.Ask(ctx, r.o.Node, t.Name, t.preview)
	_, responds := errors.AsType[*cluster.RemoteError](err)
	switch {
	case responds:
		t.State, t.Reason = admin.NodeUnknown, "it cannot check a change"
	case err != nil:
		t.State, t.Reason = admin.NodeUnknown, "it does not respond"
	case out.Error != "":
		t.State, t.Reason, t.Private, t.RejectsPresent = admin.NodeRejects, phrase.Line(out.Error, maxReason), out.Private, out.RejectsPresent
	case out.Follows:
		t.State, t.uncovered = admin.NodeAccepts, out.Uncovered
	}
}

// await waits until the targets that have responded run a version or reject it, or until ctx ends.
func (r *Rollout) await(ctx context.Context, targets []*target, version string) {
	v, _ := replica.ParseVersion(version) // the active director has formatted it
	open := make(map[string]*target)
	for _, t := range targets {
		if t.State != admin.NodeUnknown {
			open[t.Name] = t
		}
	}
	changed, stop := r.o.Node.WatchRecords(gossip.DistributorRecord.Key(), gossip.AgentRecord.Key())
	defer stop()
	for {
		now, wait := time.Now(), applyTimeout // until the first rejection becomes final
		for _, record := range slices.Concat(gossip.DistributorRecord.Raw(r.o.Node), gossip.AgentRecord.Raw(r.o.Node)) {
			switch t := open[record.Node]; {
			case t == nil:
			case r.observe(t, &record, v):
				delete(open, t.Name)
			case now.Sub(t.rejectingSince) < rejectionDelay:
				wait = min(wait, rejectionDelay-now.Sub(t.rejectingSince))
			}
		}
		if len(open) == 0 {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-time.After(wait):
		}
		wakeup.Sleep(ctx, minWait)
	}
}

// observe updates a target from its announcement, and reports whether its state is final.
func (r *Rollout) observe(t *target, record *cluster.Record, v replica.Version) (final bool) {
	var runs bool
	var rejection string
	if t.Kind == admin.Distributor {
		d, _ := gossip.DistributorRecord.Decode(r.o.Node, record)
		t.Version = r.o.Specification.Named(d.Version)
		runs = atLeast(d.Version, v)
		if atLeast(d.Rejected, v) {
			rejection = d.Error
		}
	} else {
		a, _ := gossip.AgentRecord.Decode(r.o.Node, record)
		runs, rejection = hasVIPs(&a, t.added)
	}
	switch {
	case runs:
		t.State, t.Reason = admin.NodeRuns, ""
		if t.Kind == admin.Agent {
			t.Version = v.String()
		}
	case record.State != cluster.Alive:
		t.State, t.Reason = admin.NodeUnknown, "it is down"
	case rejection == "" && t.State != admin.NodeRejects:
		t.State, t.Reason = admin.NodePending, "it does not run the new version yet"
		return false
	default: // after a rejected preview, an agent may just lack the VIP
		if rejection != "" {
			t.State, t.Reason = admin.NodeRejects, phrase.Line(rejection, maxReason)
		}
		if t.rejectingSince.IsZero() && rejection != "" {
			t.rejectingSince = time.Now()
		}
		return rejection != "" && time.Since(t.rejectingSince) >= rejectionDelay
	}
	return true
}

func atLeast(version string, v replica.Version) bool {
	have, err := replica.ParseVersion(version)
	return err == nil && !have.Less(v)
}

// hasVIPs reports whether an agent is ready for all vips, or else why it has failed to add one.
func hasVIPs(a *gossip.Agent, vips []netip.Addr) (ready bool, failure string) {
	found := 0
	for _, v := range a.VIPs {
		if _, wanted := slices.BinarySearchFunc(vips, v.Address, netip.Addr.Compare); !wanted {
			continue
		}
		if v.Ready {
			found++
		} else if v.Phase == "failed" || v.Phase == "answered" {
			failure = v.Problem("the host")
		}
	}
	return found == len(vips), failure
}
