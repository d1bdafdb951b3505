package gossip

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
	OtherRole               Code = "other_role"      // the host lacks the role that a tracker selects, such as primary
)

// Sentence describes the reason, with the director as the subject.
func (x Ineligibility) Sentence(director string) string {
	if x.Code == InMaintenance {
		return director + " is in maintenance"
	}
	return director + " is not eligible because " + x.Text
}

// UnfitPrefix begins the values of [Director.Unfit].
const UnfitPrefix = "not eligible: "
