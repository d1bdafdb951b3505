package director

import (
	"context"
	"encoding/json"
	"hash/maphash"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/controller/spec"
	"github.com/drover-lb/drover/internal/gossip"
)

// shareInterval is the minimum interval between two announcements of check results.
const shareInterval = 100 * time.Millisecond

// sharing makes all directors use the check results of one active director.
type sharing struct {
	log     *slog.Logger
	peers   *peers
	health  *health.Engine
	spec    func() *spec.Spec // in force, with the members of pools
	roles   *Roles
	changed chan struct{} // capacity 1: there may be new check results, or another role
	expired atomic.Bool   // the last shared results are too old to use
}

// run announces the check results of this director while it is active, until ctx ends.
func (s *sharing) run(ctx context.Context) {
	var announced uint64
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.changed:
		}
		if len(s.roles.Active()) == 0 {
			announced = 0
			continue
		}
		n := s.health.Revision()
		if n == announced {
			continue
		}
		announced = n
		if err := gossip.Publish(s.peers.node, gossip.HealthRecord, health.Share(s.spec(), s.health.View(), time.Now())); err != nil {
			s.log.Warn("failed to announce the health of real servers to the other directors", "error", err)
		}
		select { // collects further results
		case <-ctx.Done():
			return
		case <-time.After(shareInterval):
		}
	}
}

var serverSeed = maphash.MakeSeed()

// sharedBy identifies the last applied record of an active director.
type sharedBy struct {
	node    string
	version cluster.Version
	// servers is a sum over the real servers in the specification. A record only applies to known servers and ports, and may arrive
	// before them.
	servers uint64
}

// follow applies the check results of an active director if they are new.
func (s *sharing) follow(last sharedBy) sharedBy {
	if s.expired.Load() {
		last = sharedBy{}
	}
	others := s.peers.others()
	inForce, servers := s.spec(), uint64(0)
	for i := range inForce.Services {
		for j := range inForce.Services[i].RealServers {
			servers += maphash.Comparable(serverSeed, inForce.Services[i].RealServers[j].DestKey)
		}
	}
	anycast := slices.ContainsFunc(inForce.VIPs, func(v spec.VIP) bool { return v.IsAnycast() })
	for _, r := range s.peers.node.Records(gossip.HealthRecord) {
		if a := others[r.Node].Active; len(a) == 0 || anycast && !slices.Contains(a, s.roles.leading()) {
			continue
		}
		now := sharedBy{r.Node, r.Version, servers}
		if now == last {
			return last
		}
		var x health.Shared
		if err := json.Unmarshal(r.Value, &x); err != nil {
			s.log.Warn("ignoring the invalid health state of another director", "director", r.Node, "error", err)
			return now
		}
		s.health.SetShared(x.View(inForce, time.Now()))
		return now
	}
	if anycast {
		return last // without an active director, all keep the last results
	}
	if last != (sharedBy{}) {
		s.health.SetShared(nil)
	}
	return sharedBy{}
}
