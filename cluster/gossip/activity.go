package gossip

import "time"

// Activity is what the other directors need to resolve a split brain with this one.
type Activity struct {
	Priority uint8 `json:"priority"`
	// Unleased has the groups that this director has served without a lease, also before its last start.
	Unleased map[string]Unleased `json:"unleased,omitempty"`
}

// Unleased is the last time that a director has served a group in mode priority, or without a majority.
type Unleased struct {
	// At is when that began, on the director's clock. If it ended while another director was unreachable, it is the end.
	At     time.Time `json:"at"`
	Active bool      `json:"active,omitempty"` // the director still serves the group
}
