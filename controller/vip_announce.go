package controller

import (
	"net/netip"
	"slices"

	"github.com/drover-lb/drover/api/directorstatus"
)

// Claim is an address that this host answers for on an interface.
type Claim struct {
	Addr      netip.Addr
	Interface string
	// Epoch increases each time the address must be announced again, for example after it was removed and added back.
	Epoch uint64
}

// announced reports whether the address should be announced to neighbours.
func (v *vip) announced() bool {
	return !v.standby && (v.state == directorstatus.VIPHeld || v.state == directorstatus.VIPStatic)
}

// claims returns the addresses to announce, sorted.
func (s *vips) claims() (out []Claim) {
	for i, v := range s.inOrder() {
		if v.announced() && s.groups[v.key] != AnycastGroup {
			out = append(slices.Grow(out, len(s.known)-i), Claim{Addr: v.key.Prefix.Addr(), Interface: v.key.Interface, Epoch: v.epoch})
		}
	}
	return out
}

// stopAnnouncing ends the announcements of the VIPs in keys.
func (s *vips) stopAnnouncing(keys []vipKey) {
	for _, k := range keys {
		if v := s.known[k]; v != nil {
			v.standby = true
		}
	}
}

// announceAgain causes another announcement of the VIPs in keys as soon as they are held.
func (s *vips) announceAgain(keys []vipKey) {
	for _, k := range keys {
		if v := s.known[k]; v != nil {
			v.epoch++
		}
	}
}
