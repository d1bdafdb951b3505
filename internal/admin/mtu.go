package admin

// FittedMTU is the MTU to which the agent has fitted the MSS, by the family of the directors' addresses. It is 0 for a family without
// tunnels, and unless the MSS filter runs on all interfaces.
type FittedMTU struct {
	IPv4 int `json:"ipv4,omitempty"`
	IPv6 int `json:"ipv6,omitempty"`
}
