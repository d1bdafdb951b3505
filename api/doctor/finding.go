package doctor

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
)

// Role is a role of a host in a cluster. A host can have several.
type Role string

const (
	Director    Role = "director"
	RealServer  Role = "realserver"
	Distributor Role = "distributor"
)

// Roles returns all roles.
func Roles() []Role { return []Role{Director, RealServer, Distributor} }

// Finding is a problem of the host.
type Finding struct {
	ID      string `json:"id"`                // as in [Kinds]
	What    string `json:"what"`              // the problem
	Breaks  string `json:"breaks"`            // its effect
	Host    string `json:"host,omitempty"`    // run Command on this host; "": the examined one
	Command string `json:"command"`           // fixes it
	Safe    bool   `json:"safe"`              // Apply can execute the fix
	Lasting string `json:"lasting,omitempty"` // a command that preserves the fix across reboots
	// HurtsClients is set if clients fail or are slowed down while this host serves them.
	HurtsClients bool `json:"hurts_clients"`
	// Private has lines for the fix that may contain passwords. Only root on this host may see them, and daemons pass the JSON on.
	Private string `json:"-"`

	repair repair
	// The check can narrow the effect of its kind; see [Outage].
	vip                           netip.Addr
	certain, routed, betweenNodes bool
	link                          int // the index of the interface whose routes it depends on
}

// String returns the finding as one line.
func (f Finding) String() string {
	on := ""
	if f.Host != "" {
		on = " on " + f.Host
	}
	return fmt.Sprintf("%s: %s: %s. Fix%s: %s", f.ID, f.What, f.Breaks, on, f.Command)
}

// Kind is a type of finding.
type Kind struct {
	ID     string
	On     []Role // roles to which it applies
	What   string // description for the manual
	Safe   bool   // Apply can fix it
	look   func(*Facts) []Finding
	effect effect
}

// effect is what a kind of finding means for clients.
type effect uint8

const (
	indirect effect = iota // it concerns redundancy, security or operation
	hurts                  // daemons have other evidence for it, or would have to send packets
	watched                // it hurts, and daemons check it regularly
	traced                 // like watched, for checks that trace packets through the firewall; see firewallInputs and tracedAddresses
)

// Examine returns the problems of a host, in the order of kinds. It takes all roles of the host into account, even if only some are
// reported.
func Examine(f *Facts) []Finding {
	out := examine(f, Roles())
	if len(f.reported) == 0 {
		return out
	}
	concerns := examine(f.only(f.reported), f.reported)
	return slices.DeleteFunc(out, func(x Finding) bool {
		return !slices.ContainsFunc(concerns, func(y Finding) bool { return x.ID == y.ID && x.What == y.What })
	})
}

// examine runs the checks that apply to some of the roles.
func examine(f *Facts, roles []Role) []Finding {
	out := []Finding{}
	for _, k := range kinds {
		if !slices.ContainsFunc(k.On, func(r Role) bool { return slices.Contains(roles, r) }) {
			continue
		}
		out = append(out, k.find(f)...)
	}
	return out
}

func (k *Kind) find(f *Facts) []Finding {
	f = new(*f) // the caller may share or change its facts
	f.memo = packetMemo{}
	found := k.look(f)
	for i := range found {
		found[i].ID, found[i].HurtsClients = k.ID, k.effect != indirect && !found[i].betweenNodes
		if found[i].repair != nil {
			found[i].Safe = true
			found[i].Command = cmp.Or(found[i].Command, found[i].repair.command())
			found[i].Lasting = found[i].repair.lasting()
		}
	}
	return found
}

// Examination is the result of drover doctor on one host.
type Examination struct {
	Findings []Finding `json:"findings"`
	Missed   []string  `json:"not_looked_at,omitempty"` // what could not be checked
}
