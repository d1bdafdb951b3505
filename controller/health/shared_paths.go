package health

import (
	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/ipvs"
)

func sharePath(d ipvs.Destination) healthcheck.SharedPath {
	return healthcheck.SharedPath{d.Port, uint16(d.Forward), uint16(d.TunnelType), d.TunnelPort, uint16(d.TunnelFlags)}
}

func destinationOf(p healthcheck.SharedPath, k ipvs.DestKey) ipvs.Destination {
	k.Port = p[0]
	return ipvs.Destination{DestKey: k, Forward: ipvs.Forward(p[1]), TunnelType: ipvs.TunnelType(p[2]), TunnelPort: p[3],
		TunnelFlags: ipvs.TunnelFlags(p[4])}
}

// sharePaths converts the paths of a real server of s.
func (s *Service) sharePaths(d *ipvs.Destination, reasons bool) *healthcheck.SharedPaths {
	out := &healthcheck.SharedPaths{To: sharePath(spec.PathOf(d))}
	for _, c := range s.Paths[d.DestKey] {
		x := healthcheck.SharedChange{From: sharePath(c.From), Step: uint8(c.Step)}
		if reasons {
			x.Failure = sharedReason(c.Failure, briefSharedReason)
		}
		out.To, out.Changes = sharePath(c.To), append(out.Changes, x)
	}
	return out
}

// addPaths adds the paths that the active director reports for a real server. p is nil if its record omits the server.
func (s *Service) addPaths(k ipvs.DestKey, p *healthcheck.SharedPaths) {
	if p == nil {
		return
	}
	if s.configured == nil {
		s.configured, s.Paths = make(map[ipvs.DestKey]ipvs.Destination), make(PathChanges)
	}
	to := destinationOf(p.To, k)
	s.configured[k] = to
	for _, c := range p.Changes {
		change := PathChange{From: destinationOf(c.From, k), To: to, Step: PathStep(c.Step), Failure: c.Failure, Followed: true}
		s.Paths[k] = append(s.Paths[k], change)
	}
}

// uses reports whether the active director, whose view is s, has switched a real server to a path. Servers are only
// omitted from a full record if their paths do not change.
func (s *Service) uses(path ipvs.Destination) bool {
	if s == nil {
		return false
	}
	if to, ok := s.configured[path.DestKey]; ok {
		return to == path && s.Paths.InUse(&path) == path
	}
	return s.cut
}
