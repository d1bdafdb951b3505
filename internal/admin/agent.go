package admin

import (
	"net/netip"
	"time"
)

// FittedMTU is the MTU to which the agent has fitted the MSS, by the family of the directors' addresses. It is 0 for a family without
// tunnels, and unless the MSS filter runs on all interfaces.
type FittedMTU struct {
	IPv4 int `json:"ipv4,omitempty"`
	IPv6 int `json:"ipv6,omitempty"`
}

// Repair is a change that the agent has reverted.
type Repair struct {
	When time.Time  `json:"when"` // on the clock of the host
	What string     `json:"what"`
	VIP  netip.Addr `json:"vip,omitzero"` // the VIP concerned; none: the whole host
}
