package controller

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/drover-lb/drover/controller/owned"
	"github.com/drover-lb/drover/controller/spec"
	"github.com/drover-lb/drover/ipvs"
)

const (
	// maxProbes is the highest number of active connections to a server that may all be health checks.
	maxProbes = 16
	// maxProbeSearch is the highest number of connections that are searched for health checks. With more traffic, the end of a check is
	// synchronised at once.
	maxProbeSearch = 20_000
	// probeSearchTimeout limits one search.
	probeSearchTimeout = time.Second
)

// discountProbes makes drains count this director's own health checks as inactive connections.
//
// If a real server is also the holder of another group, its IPVS sees the checks (see [localOnly]) and synchronises them back. Its kernel
// delays the newest message, which is the end of the check, so a drain would never see the server without an active connection.
// That message may never be sent if the other director loses its group.
func (t *table) discountProbes(ctx context.Context) {
	few := func(x listedServer) bool { return x.counts.Active > 0 && x.counts.Active <= maxProbes }
	if t.opts.Sync == nil || !slices.ContainsFunc(slices.Collect(maps.Values(t.drains.listed)), few) || t.connectionCount() > maxProbeSearch {
		return
	}
	if !hasSeveralGroups(t.file) || !t.vips.roleSet().anyActive() {
		return
	}
	own := t.vips.hostAddresses()
	var clients []ipvs.Connection
	ctx, cancel := context.WithTimeout(ctx, probeSearchTimeout)
	defer cancel()
	err := t.opts.Kernel.Connections(ctx, func(c ipvs.Connection) error {
		// The clients on this host have the VIP as their source.
		if probe := own[c.Client.Addr()] && c.Client.Addr() != c.Virtual.Addr(); !probe && isOpen(&c) {
			clients = append(clients, c)
		}
		return nil
	})
	if err != nil {
		t.log.Debug("failed to list the connections of draining real servers", "error", err)
		return
	}
	t.recountActive(clients)
}

// recountActive lowers the active connections of draining servers to those in list.
func (t *table) recountActive(list []ipvs.Connection) {
	for i := range t.file.Spec.Services {
		s := &t.file.Spec.Services[i]
		for j := range s.RealServers {
			k := owned.Server{Service: s.Key, Server: s.RealServers[j].DestKey}
			x, draining := t.drains.listed[k]
			if !draining {
				continue
			}
			var active uint64
			for c := range list {
				if list[c].Destination.Addr() == k.Server.Addr && usesPath(&list[c], s, 0) {
					active++
				}
			}
			if active < x.counts.Active {
				x.counts.Inactive += x.counts.Active - active
				x.counts.Active = active
				t.drains.listed[k] = x
			}
		}
	}
}

// hasSeveralGroups reports whether the VIPs of f can be on different directors.
func hasSeveralGroups(f *spec.File) bool {
	return len(f.Withheld) > 0 || slices.ContainsFunc(f.Spec.VIPs, func(v spec.VIP) bool { return GroupOf(&v) != GroupOf(&f.Spec.VIPs[0]) })
}
