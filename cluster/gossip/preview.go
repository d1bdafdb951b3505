package gossip

import "net/netip"

// Preview asks a distributor or an agent whether it would accept a change of the specification.
type Preview struct {
	Present Share `json:"present"`
	Next    Share `json:"next"`
}

// Share is the part of a specification that concerns one node.
type Share struct {
	Distribution string       `json:"distribution,omitempty"` // for a distributor, as in [Distribution]
	VIPs         []netip.Addr `json:"vips,omitempty"`         // for an agent: the VIPs of its pools
}

// Previewed is the response to a [Preview].
type Previewed struct {
	// Follows is set if the node uses the specification. Otherwise its own file has everything.
	Follows bool   `json:"follows"`
	Error   string `json:"error,omitempty"` // why it rejects Next
	// Private means that Error may quote a file of the node.
	Private        bool `json:"private,omitempty"`
	RejectsPresent bool `json:"rejects_present,omitempty"`
	// Uncovered has the routed hosts that would lose their certificate, by listener.
	Uncovered map[string][]string `json:"uncovered,omitempty"`
}
