package director

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/host/hostaddr"
	"github.com/drover-lb/drover/internal/problem"
)

// subnetsOf returns the subnets of an interface, without link-local ones and single addresses.
func subnetsOf(name string) (out []netip.Prefix) {
	for _, p := range hostaddr.On(name) {
		if p.Addr().IsGlobalUnicast() && !p.IsSingleIP() {
			out = append(out, p.Masked())
		}
	}
	slices.SortFunc(out, netip.Prefix.Compare)
	return slices.Compact(out)
}

// syncProblems reports the directors to which this one cannot send connections, because the kernel's multicast does not cross routers. A
// TTL above 1 implies multicast routing.
func (c *Cluster) syncProblems() []problem.Problem {
	if s := c.Settings.Sync; !s.Enabled || s.TTL > 1 {
		return nil
	}
	subnets := make(map[string][]netip.Prefix)
	others := c.peers.Others()
	for r, x := range c.peers.Announcements {
		if _, alive := others[r.Node]; x.Sync != nil && (alive || r.Node == c.Settings.Name) {
			subnets[r.Node] = x.Sync.Subnets
		}
	}
	kind := problem.Remark
	f, _ := c.store.InForce()
	if slices.ContainsFunc(f.Spec.Services, func(s spec.Service) bool { return !s.Everywhere && s.Scheduler != "mh" }) {
		kind = problem.SyncUnreachable
	}
	return kind.Each(separateSubnets(c.Settings.Name, subnets)...)
}

// separateSubnets returns a warning for each director that shares no subnet with self.
func separateSubnets(self string, subnets map[string][]netip.Prefix) (out []string) {
	own := subnets[self]
	for _, name := range slices.Sorted(maps.Keys(subnets)) {
		other := subnets[name]
		shared := slices.ContainsFunc(own, func(p netip.Prefix) bool { return slices.ContainsFunc(other, p.Overlaps) })
		if len(own) > 0 && len(other) > 0 && !shared {
			out = append(out, fmt.Sprintf("connections cannot be synchronised with %s, which is in another subnet (%s, here %s), "+
				"because the kernel uses multicast: use the scheduler mh and set sync: {enabled: false}, or choose a shared sync: interface",
				name, other[0], own[0]))
		}
	}
	return out
}

// blockedSync reports the directors that receive no sync datagrams. Comparisons repair their tables, but only from time to time.
func blockedSync(directors map[string]gossip.Director, inForce *spec.Spec) (out []problem.Problem) {
	for _, name := range slices.Sorted(maps.Keys(directors)) {
		x := directors[name]
		t := x.TableReport()
		if t == nil || len(t.SilentHolders) == 0 {
			continue
		}
		p := problem.SyncBlocked.New(problem.Details{Node: name,
			Text: fmt.Sprintf("%s receives no sync datagrams from %s (%s)", name, strings.Join(t.SilentHolders, ", "), x.Sync.Detail),
			Fix:  "allow this multicast group and UDP port in switches and firewalls, and give all directors the same cluster: sync"})
		if !t.Exposed || !slices.ContainsFunc(inForce.Services, func(s spec.Service) bool { return s.Scheduler != "mh" }) {
			p.Severity = problem.Notice
		}
		out = append(out, p)
	}
	return out
}
