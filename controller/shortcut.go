package controller

import (
	"net/netip"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/plan"
)

// Shortcut forwards packets without IPVS, and so must follow its table and the roles. Its methods must not block, and may keep their
// arguments. It stops forwarding what they no longer permit before they return.
type Shortcut interface {
	// SetTable is called with the current file each time the table in the kernel has been read or changed.
	SetTable(f *spec.File, table plan.State)
	// SetServed is called with the groups of the VIPs whose packets reach IPVS because this director is active for them.
	SetServed(groups map[netip.Addr]string)
}

type noShortcut struct{}

func (noShortcut) SetTable(*spec.File, plan.State) {}

func (noShortcut) SetServed(map[netip.Addr]string) {}

// served returns the groups of the VIPs that this director serves.
func (s *vips) served() map[netip.Addr]string {
	groups := make(map[netip.Addr]string, len(s.known))
	for k, v := range s.known {
		if v.announced() || v.hidden {
			groups[k.Prefix.Addr()] = s.groups[k]
		}
	}
	return groups
}
