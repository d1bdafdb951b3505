package director

import (
	"slices"

	"github.com/drover-lb/drover/controller/spec"
	"github.com/drover-lb/drover/ipvs"
)

// formerPaths returns the real servers of now whose forwarding method, tunnel or port differs from was, with their entries in was.
func formerPaths(was, now *spec.Service) map[ipvs.DestKey]*spec.RealServer {
	byAddress := make(map[ipvs.DestKey][]*spec.RealServer, len(was.RealServers)) // the keys have no port
	for i := range was.RealServers {
		k := ipvs.DestKey{Addr: was.RealServers[i].Addr}
		byAddress[k] = append(byAddress[k], &was.RealServers[i])
	}
	listed := make(map[ipvs.DestKey]bool, len(now.RealServers))
	for i := range now.RealServers {
		listed[now.RealServers[i].DestKey] = true
	}
	out := make(map[ipvs.DestKey]*spec.RealServer)
	for i := range now.RealServers {
		r := &now.RealServers[i]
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
