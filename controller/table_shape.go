package controller

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"slices"

	"github.com/drover-lb/drover/controller/plan"
	"github.com/drover-lb/drover/ipvs"
)

// maxReordered is the maximum number of real servers of a service that is reordered: the scheduler mh rebuilds its table for each of them.
const maxReordered = 256

// Shape is the part of the IPVS table that must be identical on all directors that serve an anycast VIP at the same time, so that each
// sends a new client to the same real server.
type Shape struct {
	// Sum is a hash of the services with their schedulers, real servers, weights and order.
	Sum string
	// Order contains the real servers of those services that the kernel does not list in key order, oldest first. If two servers hash to
	// the same slot of mh, the order decides which one gets it.
	Order map[ipvs.Key][]ipvs.DestKey
}

// shapeOf returns the shape of a table, or the zero value if there are no anycast VIPs.
func (t *table) shapeOf(entries []ipvs.ServiceEntry) Shape {
	if !t.file.HasAnycast() {
		return Shape{}
	}
	all := make(map[ipvs.Key]bool)
	for i := range t.file.Spec.Services {
		all[t.file.Spec.Services[i].Key] = t.file.Spec.Services[i].Everywhere
	}
	out := Shape{Order: make(map[ipvs.Key][]ipvs.DestKey)}
	h := fnv.New64a()
	for i := range entries {
		e := &entries[i]
		if !all[e.Key] {
			continue
		}
		fmt.Fprintln(h, e.Key, e.Scheduler, e.Flags&ipvs.SettableFlags)
		order := make([]ipvs.DestKey, len(e.Destinations))
		for j := range e.Destinations {
			fmt.Fprintln(h, e.Destinations[j].DestKey, e.Destinations[j].Weight)
			order[len(order)-1-j] = e.Destinations[j].DestKey // the kernel lists the newest first
		}
		if len(order) <= maxReordered && !slices.IsSortedFunc(order, ipvs.DestKey.Compare) {
			out.Order[e.Key] = order
		}
	}
	out.Sum = fmt.Sprintf("%016x", h.Sum64())
	return out
}

// reorderServers changes the order of the real servers of anycast services to that of the other directors, by deleting and adding them
// again. It does so only while this director receives no packets for them.
func (t *table) reorderServers(ctx context.Context) {
	if t.shape.Sum == "" || t.vips.roleSet().active(AnycastGroup) || t.opts.Order == nil {
		return
	}
	var p plan.Plan
	for i := range t.want.Services {
		s := &t.want.Services[i]
		if GroupOf(vipAt(t.file, t.vipOf(s.Key))) != AnycastGroup || len(s.Servers) > maxReordered {
			continue
		}
		have, want := t.shape.Order[s.Key], t.opts.Order(s.Key)
		if have == nil {
			have = keysIn(s)
		}
		if want == nil {
			want = keysIn(s)
		}
		want = slices.DeleteFunc(slices.Clone(want), func(k ipvs.DestKey) bool { return s.Find(k) == nil })
		p.Arrange(s, have, want)
	}
	if len(p.Ops) == 0 {
		return
	}
	errs, _ := t.apply(ctx, p.Ops)
	if err := errors.Join(errs...); err != nil {
		t.log.Warn("real servers could not be put in the same order as on the other directors", "error", err)
		return
	}
	t.log.Info("real servers are now in the same order as on the other directors", "changes", len(p.Ops))
	if _, err := t.list(ctx); err != nil {
		t.log.Debug("failed to list the IPVS table again", "error", err)
	}
}

// keysIn lists the servers of a service in key order.
func keysIn(s *plan.Service) []ipvs.DestKey {
	out := make([]ipvs.DestKey, len(s.Servers))
	for i := range s.Servers {
		out[i] = s.Servers[i].DestKey
	}
	return out
}
