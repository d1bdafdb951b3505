package health

import (
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/ipvs"
)

// sharedPath is the path to a real server: its port, forwarding method, and the type, port and flags of its tunnel.
type sharedPath [5]uint16

// sharedPaths has the configured path of a real server on the active director, and the changes that lead to it.
type sharedPaths struct {
	To      sharedPath     `json:"to"`
	Changes []sharedChange `json:"from,omitempty"`
}

type sharedChange struct {
	From    sharedPath `json:"p"`
	Step    PathStep   `json:"s,omitempty"`
	Failure string     `json:"r,omitempty"`
}

func sharePath(d ipvs.Destination) sharedPath {
	return sharedPath{d.Port, uint16(d.Forward), uint16(d.TunnelType), d.TunnelPort, uint16(d.TunnelFlags)}
}

func (p sharedPath) destination(k ipvs.DestKey) ipvs.Destination {
	k.Port = p[0]
	return ipvs.Destination{DestKey: k, Forward: ipvs.Forward(p[1]), TunnelType: ipvs.TunnelType(p[2]), TunnelPort: p[3],
		TunnelFlags: ipvs.TunnelFlags(p[4])}
}

// sharePaths converts the paths of a real server of s.
func (s *Service) sharePaths(d *ipvs.Destination, reasons bool) *sharedPaths {
	out := &sharedPaths{To: sharePath(spec.PathOf(d))}
	for _, c := range s.Paths[d.DestKey] {
		x := sharedChange{From: sharePath(c.From), Step: c.Step}
		if reasons {
			x.Failure = sharedReason(c.Failure, briefSharedReason)
		}
		out.To, out.Changes = sharePath(c.To), append(out.Changes, x)
	}
	return out
}

// addPaths adds the paths that the active director reports for a real server. p is nil if that director is of an earlier version.
func (s *Service) addPaths(k ipvs.DestKey, p *sharedPaths) {
	if p == nil {
		return
	}
	if s.configured == nil {
		s.configured, s.Paths = make(map[ipvs.DestKey]ipvs.Destination), make(PathChanges)
	}
	to := p.To.destination(k)
	s.configured[k] = to
	for _, c := range p.Changes {
		s.Paths[k] = append(s.Paths[k], PathChange{From: c.From.destination(k), To: to, Step: c.Step, Failure: c.Failure, Followed: true})
	}
}

// uses reports whether the active director, whose view is s, has switched a real server to a path. Earlier versions do that at once, and
// servers are only omitted from a full record if their paths do not change.
func (s *Service) uses(path ipvs.Destination) bool {
	if s == nil {
		return false
	}
	if to, ok := s.configured[path.DestKey]; ok {
		return to == path && s.Paths.InUse(&path) == path
	}
	_, known := s.Servers[path.DestKey]
	return known || s.cut
}
