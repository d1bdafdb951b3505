package controller

import (
	"context"
	"slices"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/conntable"
	"github.com/drover-lb/drover/controller/owned"
)

const (
	// maxProbes is the highest number of active connections to a server that may all be health checks.
	maxProbes = 16
	// probeSearchTimeout limits one search, and the age of its result. With more traffic, the end of a check is synchronised at once.
	probeSearchTimeout = 2 * time.Second
)

// probeSearch has the open connections of draining servers that are no health checks.
type probeSearch struct {
	running bool
	began   time.Time // of the search that has found clients
	clients map[owned.Server]uint64
}

// discountProbes makes drains count this director's own health checks as inactive connections.
//
// If a real server is also the holder of another group, its IPVS sees the checks (see [localOnly]) and synchronises them back. Its kernel
// delays the newest message, which is the end of the check, so a drain would never see the server without an active connection.
// That message may never be sent if the other director loses its group.
func (t *table) discountProbes(ctx context.Context) {
	if t.opts.Sync == nil || len(t.drains.listed) == 0 || !hasSeveralGroups(t.file) || !t.vips.roleSet().anyActive() {
		return
	}
	p, servers := &t.drains.probes, make(map[owned.Server]*spec.Service)
	for i := range t.file.Spec.Services {
		s := &t.file.Spec.Services[i]
		for j := range s.RealServers {
			k := owned.Server{Service: s.Key, Server: s.RealServers[j].DestKey}
			x := t.drains.listed[k]
			if x.weight > 0 || x.counts.Active > maxProbes || x.counts.Active+x.counts.Inactive == 0 {
				continue
			}
			servers[k] = s
			if n, ok := p.clients[k]; ok && n < x.counts.Active && time.Since(p.began) < probeSearchTimeout {
				x.counts.Active, x.counts.Inactive = n, x.counts.Inactive+x.counts.Active-n
				t.drains.listed[k] = x
			}
		}
	}
	if len(servers) > 0 && !p.running && time.Since(p.began) >= drainInterval/2 {
		t.searchProbes(ctx, servers)
	}
}

// searchProbes starts to count the clients of some servers.
func (t *table) searchProbes(ctx context.Context, servers map[owned.Server]*spec.Service) {
	own, began, clients := t.vips.hostAddresses(), time.Now(), make(map[owned.Server]uint64)
	for k := range servers {
		clients[k] = 0
	}
	t.drains.probes.running = true
	t.readConnections(ctx, probeSearchTimeout, func(e *conntable.Entry) {
		// The clients on this host have the VIP as their source.
		if probe := own[e.Client.Addr()] && e.Client.Addr() != e.Virtual.Addr(); probe || !isOpen(e) {
			return
		}
		for k, s := range servers {
			if e.Destination.Addr() == k.Server.Addr && usesPath(e, s, 0) {
				clients[k]++
			}
		}
	}, func(inexact bool, err error) bool {
		t.drains.probes = probeSearch{began: began}
		if err == nil && !inexact {
			t.drains.probes.clients = clients
		}
		return false // the next step of the drain is soon
	})
}

// hasSeveralGroups reports whether the VIPs of f can be on different directors.
func hasSeveralGroups(f *spec.File) bool {
	return len(f.Withheld) > 0 || slices.ContainsFunc(f.Spec.VIPs, func(v spec.VIP) bool { return GroupOf(&v) != GroupOf(&f.Spec.VIPs[0]) })
}
