package spec

import (
	"slices"

	"github.com/drover-lb/drover/internal/conf"
	"github.com/drover-lb/drover/ipvs"
)

// serverList is the result of reading a list of real servers.
type serverList struct {
	servers []RealServer
	keys    map[ipvs.DestKey]conf.Pos
	refuses bool                    // a server may reject clients with a hashing scheduler
	byPort  map[uint16][]RealServer // copies of servers for other ports; only set in a shared list
}

// serverListKey has a list as written, and everything in a service that its real servers depend on, except its address and port.
type serverListKey struct {
	first   *conf.At[rawServer] // the same for all aliases of a long list
	family  ipvs.Family
	drain   DrainPolicy
	checked bool // backup servers need checks
}

// sharedServers is like readServers, but reads a list only once if services of a source refer to it with aliases.
func (s *serviceReader) sharedServers(raw []conf.At[rawServer]) serverList {
	plain := s.keyOK && s.svc.FWMark == 0 && !s.svc.MultiPort() && s.forwardOK && s.forward == ipvs.DirectRoute && !s.raw.Tunnel.Set
	if s.lists == nil || len(raw) == 0 || !plain {
		return s.readServers(raw)
	}
	key := serverListKey{&raw[0], s.svc.Family, s.svc.Drain, len(s.raw.Checks.V) > 0}
	known, ok := s.lists[key]
	if !ok {
		known = s.readServers(raw)
		if !s.r.Failed() && !slices.ContainsFunc(raw, func(x conf.At[rawServer]) bool { return x.V.Port.Set }) {
			known.byPort = map[uint16][]RealServer{s.svc.Port: known.servers}
			s.lists[key] = known
		}
		return known
	}
	port := known.servers[0].Port
	if _, isVIP := known.keys[ipvs.DestKey{Addr: s.svc.Addr, Port: port}]; isVIP {
		return s.readServers(raw) // reports the error
	}
	if known.byPort[s.svc.Port] == nil {
		servers := slices.Clone(known.servers)
		for i := range servers {
			servers[i].Port = s.svc.Port
		}
		known.byPort[s.svc.Port] = servers
	}
	known.servers = known.byPort[s.svc.Port]
	return known
}
