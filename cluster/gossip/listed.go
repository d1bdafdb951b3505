package gossip

import "net/netip"

// Listed has the hosts that need VIPs because services list them, instead of naming their pools. It is a record of its own, because it
// can be large and rarely changes.
type Listed struct {
	// Digest identifies the content. Unless it equals [Director].Listed, one of the two records is outdated.
	Digest string        `json:"digest"`
	Groups []ListedGroup `json:"groups"`
	// Incomplete is set if groups were omitted to fit the record. Agents then release no VIP.
	Incomplete bool `json:"incomplete,omitempty"`
}

// ListedGroup has the hosts that need the same VIPs and tunnels.
type ListedGroup struct {
	Hosts   []netip.Addr `json:"hosts"`
	VIPs    []netip.Addr `json:"vips"`
	Tunnels []Tunnel     `json:"tunnels,omitempty"`
}
