package gossip

import "net/netip"

// KindSplice is for datagrams between the agents of a distributor and of its servers, with messages of package directreturn.
const KindSplice byte = 40

// DirectReturnRecord is the JSON of [DirectReturn]. Only agents that a distributor needs publish it.
const DirectReturnRecord = "direct-return"

// DirectReturn describes an agent's part in direct return.
type DirectReturn struct {
	Addresses  []netip.Addr `json:"addresses"`            // of its host
	Servers    []netip.Addr `json:"servers,omitempty"`    // whose replies the distributors on its host want to return directly
	Translates bool         `json:"translates,omitempty"` // the filters of a server run on its host
	Verifies   bool         `json:"verifies,omitempty"`   // it declines connections whose replies would be lost
}
