package spec

import (
	"fmt"
	"slices"

	"github.com/drover-lb/drover/internal/conf/checks"
	"github.com/drover-lb/drover/ipvs"
)

// PathOf returns the fields of a real server that determine how packets reach it: its address, port, forwarding method and tunnel.
func PathOf(d *ipvs.Destination) ipvs.Destination {
	t := TunnelOf(d)
	return ipvs.Destination{DestKey: d.DestKey, Forward: d.Forward, TunnelType: t.Type, TunnelPort: t.Port, TunnelFlags: t.Flags}
}

// DescribePath returns the path to a real server for users, such as "gue tunnel on port 6080".
func DescribePath(d *ipvs.Destination) string {
	t := TunnelOf(d)
	text := t.String() + " tunnel"
	switch {
	case d.Forward == ipvs.Masq:
		return fmt.Sprintf("masquerading to port %d", d.Port)
	case !t.On:
		return "direct routing"
	case t.Type == ipvs.TunnelGUE:
		text += fmt.Sprintf(" on port %d", t.Port)
	}
	if t.Flags != 0 {
		text += " with checksums"
	}
	return text
}

// PathChecks returns the checks that must pass for a path to work: the checks of s, and one more if none expects a reply on that path.
// conclusive is false if no check does, which can only happen without TCP or a port.
func (s *Service) PathChecks(d *ipvs.Destination) (list []Check, conclusive bool) {
	onPath := func(c Check) bool {
		switch {
		case c.Kind == CheckTunnel:
			return d.Forward == ipvs.Tunnel
		case d.Forward == ipvs.Masq:
			samePort := c.Port == 0 || c.Port == d.Port
			return !c.ReplyOptional && c.Kind != checks.ICMP && samePort
		}
		return !c.ReplyOptional && c.Path == PathVIP
	}
	extra := s.tunnelCheck()
	switch {
	case slices.ContainsFunc(s.Checks, onPath):
		return s.Checks, true
	case d.Forward == ipvs.Tunnel && s.VIP().IsValid():
	case s.Transport() == ipvs.TCP && s.FirstPort() != 0:
		extra.Kind = checks.TCP
	default:
		return s.Checks, false
	}
	return append(slices.Clone(s.Checks), extra), true
}

// PinsFlows reports whether clients of s can stay on an old path forever after it has failed: the path has its own entry in the kernel's
// table, and the protocol does not signal the end of a connection.
func (s *Service) PinsFlows(from, to *ipvs.Destination) bool {
	return from.DestKey != to.DestKey && s.Transport() != ipvs.TCP
}
