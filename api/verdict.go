package api

import (
	"fmt"
	"slices"
	"time"

	"github.com/drover-lb/drover/internal/admin"
)

// States of a verdict, and severities of problems.
const (
	Healthy      = admin.Healthy
	Degraded     = admin.Degraded
	Critical     = admin.Critical
	Undetermined = admin.Undetermined
	Notice       = admin.Notice
)

// Codes of reasons that affect the verdict.
const (
	ReasonPanic       = "panic"       // panic mode keeps servers that are down
	ReasonSlow        = "slow"        // in addition to ReasonPanic: the servers accept connections, but respond too late
	ReasonSorry       = "sorry"       // the sorry server is active
	ReasonUnproven    = "unproven"    // servers stay in service because a changed check has never passed
	ReasonNoVIP       = "no_vip"      // the address of the service is neither a VIP nor on an interface of the reporting director
	ReasonOtherVIP    = "other_vip"   // the address is not a VIP, but another program has added it to an interface
	ReasonUnreachable = "unreachable" // the network keeps clients from the service or server, although checks may pass
	ReasonImpaired    = "impaired"    // the network has a problem that does not affect clients yet
	ReasonUnmonitored = "unmonitored" // the server's agent is unreachable, and no check shows whether the server works
	ReasonIdle        = "idle"        // a check assigns the server weight 0
	ReasonOtherRole   = "other_role"  // a check selects a role, and the server has another one
	ReasonLeft        = "left"        // the server's agent has left the cluster
	ReasonOldPath     = "old_path"    // the server stays on its old forwarding, tunnel or port, because a probe of the new one has failed
	ReasonChangesPath = "path_change" // the server's new path is being probed, or its old one still has connections
)

// Rival is a director that announces that it is active for a group, although another one is.
type Rival struct {
	Name    string  `json:"name"`
	Seconds float64 `json:"seconds"` // since the reporting director noticed it
}

// Claim is another host's claim to a VIP that the reporting director holds.
type Claim struct {
	VIP     string  `json:"vip"`
	By      string  `json:"by"`
	Seconds float64 `json:"seconds"` // since its last ARP packet or neighbour advertisement
	// Director is the name of that host, if it is another director in mode priority.
	Director string `json:"director,omitempty"`
}

// Tracker is the state of a tracker on one director.
type Tracker struct {
	Director string   `json:"director"`
	Name     string   `json:"name"`
	Groups   []string `json:"groups,omitempty"` // nil: all
	Required bool     `json:"required"`
	Weight   int      `json:"weight,omitempty"`
	State    string   `json:"state"`            // passing, failing or pending; with active_only also idle or starting
	Reason   string   `json:"reason,omitempty"` // why it fails, or last failed if it is idle or starting
	Port     uint16   `json:"port,omitempty"`   // that it checks on its own host
	// OtherRole is set if it selects a role, and only fails because the host has another one.
	OtherRole bool `json:"other_role,omitempty"`
}

// Fails reports whether the tracker fails, and applies to a group.
func (t *Tracker) Fails(group string) bool {
	return t.State == "failing" && (t.Groups == nil || slices.Contains(t.Groups, group))
}

// String describes a tracker that fails.
func (t *Tracker) String() string {
	if t.OtherRole {
		return fmt.Sprintf("the tracker %s reports another role on %s (%s)", t.Name, t.Director, t.Reason)
	}
	kind := "optional"
	if t.Required {
		kind = "required"
	}
	return fmt.Sprintf("the %s tracker %s fails on %s (%s)", kind, t.Name, t.Director, t.Reason)
}

// Hook is the state of a role hook for one group, on the reporting director.
type Hook struct {
	Name     string    `json:"name"`
	Group    string    `json:"group"`
	Role     string    `json:"role,omitempty"` // of the last run: active, standby, fault or stop
	Running  bool      `json:"running"`
	Finished time.Time `json:"finished,omitzero"`
	Error    string    `json:"error,omitempty"` // of the last run that has ended
	Failures uint64    `json:"failures"`
}
