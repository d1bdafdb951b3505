package commands

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/owned"
	"github.com/drover-lb/drover/controller/plan"
	"github.com/drover-lb/drover/ipvs"
)

// defaultStateDir is where a director keeps the state that its successor needs.
const defaultStateDir = "/run/drover"

// public removes the services that a director on this host adds for its health checks.
func public(services []ipvs.ServiceEntry) []ipvs.ServiceEntry {
	mark := cmp.Or(owned.CheckMark(defaultStateDir), spec.DefaultCheckMark)
	return slices.DeleteFunc(services, func(s ipvs.ServiceEntry) bool { return plan.Private(s.Key, mark) })
}

// portMarks are the firewall marks that a director on this host uses for services with several ports.
type portMarks map[uint32]owned.Ports

// Packets implements [ipvsadm.Marks].
func (m portMarks) Packets(service ipvs.Key) (ipvs.Protocol, netip.Addr, string, bool) {
	p, ok := m[service.FWMark]
	return p.Protocol, p.Addr, p.List, ok && ipvs.FamilyOf(p.Addr) == service.Family
}

// portMarksOf returns the marks for a table; the state file is only read if it has services by mark.
func portMarksOf(services []ipvs.ServiceEntry) portMarks {
	if !slices.ContainsFunc(services, func(s ipvs.ServiceEntry) bool { return s.FWMark != 0 }) {
		return nil
	}
	return owned.Peek(defaultStateDir).Ports
}
