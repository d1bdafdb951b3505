package admin

import (
	"fmt"
	"slices"
	"time"
)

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
