// Package speclimits checks that the records of a cluster have room for a specification. The parser does not, because a director must
// start with any specification that an earlier release has stored.
package speclimits

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/gossip"
)

// maxLists is the part of a director's record for lists of VIPs. Its other fields need the rest.
const maxLists = cluster.MaxValue - 2<<10

// Check returns an error if directors or agents could not announce the VIPs of s.
func Check(s *spec.Spec) error {
	pools := s.Pools()
	for _, name := range slices.Sorted(maps.Keys(pools)) {
		if err := gossip.CheckAgentVIPs(pools[name]); err != nil {
			return fmt.Errorf("services: pool %q: %w: divide the services among pools with different members, or list real_servers", name, err)
		}
	}
	holding, director := sizes(s)
	if size := max(holding, director); size > maxLists {
		return fmt.Errorf("vips: a director needs %d bytes to announce these %d VIPs with their pools and tunnels, which exceeds the "+
			"limit of %d: divide them among several clusters", size, len(s.VIPs), maxLists)
	}
	return nil
}

// CheckChange is like [Check] for next, but lets a site that already exceeds a limit make all changes that need no more room.
func CheckChange(old, next *spec.Spec) error {
	err := Check(next)
	if err == nil || Check(old) == nil {
		return err
	}
	holding, director := sizes(old)
	if h, d := sizes(next); h > holding || d > director {
		return err
	}
	return nil
}

// sizes returns the bytes that s needs in a [gossip.Holding] and in a [gossip.Director].
func sizes(s *spec.Spec) (holding, director int) {
	for i := range s.VIPs {
		size := len(`"",`) + len(s.VIPs[i].Prefix.Addr().String())
		holding += size
		if s.VIPs[i].IsAnycast() {
			director += size
		}
	}
	type path struct {
		pool   string
		vip    netip.Addr
		tunnel spec.Tunnel
	}
	counted := make(map[path]bool)
	for i := range s.Services {
		svc := &s.Services[i]
		for _, pool := range svc.PoolNames() {
			p := path{pool, svc.VIP(), svc.Tunnel}
			if !p.tunnel.On || counted[p] {
				continue
			}
			counted[p] = true
			director += gossip.Size(gossip.Tunnel{VIP: p.vip, Type: p.tunnel.String(), Port: p.tunnel.Port})
			if p.tunnel.Flags != 0 {
				director += len(`,"checksum":"remote"`)
			}
		}
	}
	return holding, director + gossip.Size(s.Pools())
}
