package gossip

import "strings"

// Ineligibility is the reason why a director cannot be active for a group.
type Ineligibility struct {
	Code Code   `json:"code,omitempty"`
	Text string `json:"text"`
}

// Codes of an [Ineligibility].
const (
	InMaintenance           Code = "maintenance"
	SpecificationNotInForce Code = "specification"   // it cannot apply the newest specification
	FailedToServe           Code = "failed_to_serve" // it has recently had the lease, but failed to serve the group
	HostFault               Code = "tracker"         // a tracker fails, or an interface is down
)

// UnfitPrefix begins the values of [Director.Unfit]. It is part of the protocol, because releases without codes remove it.
const UnfitPrefix = "not eligible: "

// IneligibleText returns why a director cannot be active for a group, from the fields Ineligible and Unfit that it announces; "" if it
// can. Releases without codes only announce Unfit.
func IneligibleText(ineligible map[string]Ineligibility, unfit map[string]string, group string) string {
	if why := ineligible[group].Text; why != "" {
		return why
	}
	return strings.TrimPrefix(unfit[group], UnfitPrefix)
}
