package loss

import (
	"slices"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/conf/listdiff"
	"github.com/drover-lb/drover/ipvs"
)

// FormerPaths returns the real servers of now whose forwarding method, tunnel or port differs from was, with their entries in was.
func FormerPaths(was, now *spec.Service) map[ipvs.DestKey]*spec.RealServer {
	before, after := listdiff.Trim(was.RealServers, now.RealServers)
	byAddress := make(map[ipvs.DestKey][]*spec.RealServer, len(before)) // the keys have no port
	for i := range before {
		k := ipvs.DestKey{Addr: before[i].Addr}
		byAddress[k] = append(byAddress[k], &before[i])
	}
	listed := make(map[ipvs.DestKey]bool, len(after))
	for i := range after {
		listed[after[i].DestKey] = true
	}
	out := make(map[ipvs.DestKey]*spec.RealServer)
	for i := range after {
		r := &after[i]
		k := ipvs.DestKey{Addr: r.Addr}
		j := slices.IndexFunc(byAddress[k], func(o *spec.RealServer) bool { return o.DestKey == r.DestKey })
		if j < 0 {
			j = slices.IndexFunc(byAddress[k], func(o *spec.RealServer) bool { return !listed[o.DestKey] })
		}
		if j < 0 {
			continue
		}
		if old := byAddress[k][j]; spec.PathOf(&old.Destination) != spec.PathOf(&r.Destination) {
			out[r.DestKey] = old
		}
		byAddress[k] = slices.Delete(byAddress[k], j, j+1)
	}
	return out
}
