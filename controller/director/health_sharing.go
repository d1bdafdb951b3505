package director

import (
	"context"
	"hash/maphash"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/controller/director/internal/peers"
	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/internal/conf/listdiff"
	"github.com/drover-lb/drover/ipvs"
)

const (
	// shareInterval is the minimum interval between two announcements of check results.
	shareInterval = 100 * time.Millisecond
	// sharePerFailure makes it longer in a mass failure, up to a second for a full record: each director decodes and evaluates all of it.
	sharePerFailure = 3 * time.Millisecond
)

// sharePause returns the time until the results that follow a record of s may be announced.
func sharePause(s *spec.Spec, record *healthcheck.Shared) time.Duration {
	if slices.ContainsFunc(s.VIPs, func(v spec.VIP) bool { return v.IsAnycast() }) { // the other directors serve clients too
		return shareInterval
	}
	failed := 0
	for _, servers := range record.Services {
		for _, x := range servers {
			if x.State == health.Down.String() {
				failed++
			}
		}
	}
	return max(shareInterval, time.Duration(failed)*sharePerFailure)
}

// sharing makes all directors use the check results of the active director of each service.
type sharing struct {
	log     *slog.Logger
	node    *cluster.Node
	peers   *peers.Peers
	health  *health.Engine
	spec    func() *spec.Spec // in force, with the members of pools
	roles   *roleTable
	changed chan struct{} // capacity 1: there may be new check results, or another role
	expired atomic.Bool   // the last shared results are too old to use
}

// run announces the check results of this director while it is active, until ctx ends.
func (s *sharing) run(ctx context.Context) {
	var announced uint64
	var sentSpec *spec.Spec // nil unless the record has sentView
	var sentView health.View
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.changed:
		}
		if len(s.roles.Active()) == 0 {
			announced, sentSpec, sentView = 0, nil, nil
			continue
		}
		n := s.health.Revision()
		if n == announced {
			continue
		}
		announced = n
		inForce, view := s.spec(), s.health.View()
		if sentSpec != nil && sentSpec.Equal(inForce) && health.DifferOnlyInOmitted(inForce, sentView, view) {
			continue
		}
		sentSpec, sentView = inForce, view
		record := health.Share(inForce, view, time.Now())
		if err := healthRecord.Publish(s.node, record); err != nil {
			sentSpec = nil
			s.log.Warn("failed to announce the health of real servers to the other directors", "error", err)
		}
		select { // collects further results
		case <-ctx.Done():
			return
		case <-time.After(sharePause(inForce, &record)):
		}
	}
}

var serverSeed = maphash.MakeSeed()

// sharedBy is the last applied state of other directors.
type sharedBy struct {
	// servers is a sum over the real servers in the specification. A record only applies to known servers and ports, and may arrive
	// before them.
	servers uint64
	records map[string]sharedRecord // by director
	holders map[ipvs.Key]string     // the director whose results apply to each service
	view    health.View             // these results
}

// sharedRecord has the check results of an active director.
type sharedRecord struct {
	version cluster.Version
	view    health.View // nil if the record is invalid
}

// follow applies the check results of other directors if they are new. Each service gets the results of the holder of its group.
func (s *sharing) follow(last sharedBy) sharedBy {
	inForce, others := s.spec(), s.peers.Others()
	now := sharedBy{servers: hashServers(inForce)}
	if s.expired.Load() {
		last.records, last.view = nil, nil
	} else if now.servers != last.servers {
		last.records = nil
	}
	now.records = s.readRecords(inForce, others, last.records)
	now.holders = s.holders(inForce, others, now.records)
	sameRecord := func(a, b sharedRecord) bool { return a.version == b.version }
	if maps.EqualFunc(now.records, last.records, sameRecord) && maps.Equal(now.holders, last.holders) {
		now.view = last.view
		return now
	}
	for k, holder := range now.holders {
		results := now.records[holder].view[k]
		if holder == "" {
			results = last.view[k]
		}
		if results == nil {
			continue
		}
		if now.view == nil {
			now.view = make(health.View)
		}
		now.view[k] = results
	}
	s.health.SetShared(now.view)
	if len(s.roles.settings.Groups) > 1 {
		s.health.SetDelegated(now.view)
	}
	return now
}

// hashServers returns a value that changes with the real servers of s. It reads a list only once if services share it.
func hashServers(s *spec.Spec) (sum uint64) {
	lists := make(map[listdiff.ID[spec.RealServer]]uint64)
	for i := range s.Services {
		servers := s.Services[i].RealServers
		hash, known := lists[listdiff.IDOf(servers)]
		if !known {
			for j := range servers {
				hash += maphash.Comparable(serverSeed, servers[j].DestKey)
			}
			lists[listdiff.IDOf(servers)] = hash
		}
		sum += hash
	}
	return sum
}

const healthRecord gossip.Record[healthcheck.Shared] = gossip.HealthKey

// readRecords returns the results of the active directors among others. It only decodes those that differ from known.
func (s *sharing) readRecords(inForce *spec.Spec, others map[string]gossip.Director,
	known map[string]sharedRecord) map[string]sharedRecord {
	out := make(map[string]sharedRecord)
	for _, r := range healthRecord.Raw(s.node) {
		if len(others[r.Node].Active) == 0 {
			continue
		}
		if x, ok := known[r.Node]; ok && x.version == r.Version {
			out[r.Node] = x
			continue
		}
		x, err := healthRecord.Decode(s.node, &r)
		if err != nil {
			s.log.Warn("ignoring the invalid health state of another director", "director", r.Node, "error", err)
			out[r.Node] = sharedRecord{version: r.Version}
			continue
		}
		out[r.Node] = sharedRecord{r.Version, health.ViewOf(&x, inForce, time.Now())}
	}
	return out
}

// holders returns the other director whose results apply to each service; a service without an entry uses the local results. The
// name is "" for an anycast service while no director is active, because all must then keep the last results.
func (s *sharing) holders(inForce *spec.Spec, others map[string]gossip.Director, records map[string]sharedRecord) map[ipvs.Key]string {
	byGroup, anyActive := make(map[string]string), ""
	for _, name := range slices.Backward(slices.Sorted(maps.Keys(records))) {
		for _, group := range others[name].Active {
			byGroup[group], anyActive = name, name
		}
	}
	groups := make(map[netip.Addr]string, len(inForce.VIPs))
	for i := range inForce.VIPs {
		groups[inForce.VIPs[i].Prefix.Addr()] = inForce.VIPs[i].Group
	}
	own, out := s.roles.Active(), make(map[ipvs.Key]string)
	for i := range inForce.Services {
		svc := &inForce.Services[i]
		group, known := groups[svc.VIP()]
		if svc.Everywhere {
			group = s.roles.leading()
		}
		switch {
		case !known && len(own) == 0 && anyActive != "": // a service by the user's own mark, or at an unmanaged address
			out[svc.Key] = anyActive
		case !known || slices.Contains(own, group):
		case byGroup[group] != "" || svc.Everywhere:
			out[svc.Key] = byGroup[group]
		}
	}
	return out
}
