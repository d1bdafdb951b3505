package gossip

import "net/netip"

// Tunnels describes the encapsulated packets that a director sends.
type Tunnels struct {
	// Sources are the addresses that the kernel may choose as the outer source.
	Sources []netip.Addr `json:"sources"`
	// MTU is the smallest MTU of the interfaces towards the real servers; 0 if there are none yet.
	MTU int `json:"mtu,omitempty"`
	// Pools has the tunnels to the members of each pool.
	Pools map[string][]Tunnel `json:"pools,omitempty"`
	// Pending has the VIPs that still use another path than their new tunnel. Members keep serving them if they cannot set it up.
	Pending []netip.Addr `json:"pending,omitempty"`
}

// Tunnel is the encapsulation of the packets for a VIP.
type Tunnel struct {
	VIP      netip.Addr `json:"vip"`
	Type     string     `json:"type"`               // ipip, gue or gre
	Port     uint16     `json:"port,omitempty"`     // only for gue
	Checksum string     `json:"checksum,omitempty"` // "", true or remote
}
