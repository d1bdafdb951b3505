package gossip

import "net/netip"

// DirectReturn describes an agent's part in direct return.
type DirectReturn struct {
	Addresses  []netip.Addr `json:"addresses"`            // of its host
	Servers    []netip.Addr `json:"servers,omitempty"`    // whose replies the distributors on its host want to return directly
	Translates bool         `json:"translates,omitempty"` // the filters of a server run on its host
	Verifies   bool         `json:"verifies,omitempty"`   // it declines connections whose replies would be lost
}
