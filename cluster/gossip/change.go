package gossip

import "github.com/drover-lb/drover/internal/admin"

// Handover requests a change of the active director.
type Handover struct {
	Group     string `json:"group,omitempty" doc:"The group of VIPs. Default: every group."`
	To        string `json:"to,omitempty" doc:"The name of the next active director. Default: the first successor of the group."`
	Why       string `json:"why,omitempty" doc:"The reason, for the events."`
	By        string `json:"by,omitempty" doc:"Ignored over HTTPS, where the authenticated user is recorded."`
	Force     bool   `json:"force,omitempty" doc:"Hand over even if that loses acknowledged changes."`
	Forwarded bool   `json:"forwarded,omitempty" doc:"Only for requests between directors."`
}

// Released methods of package director have these types in their signatures.
type (
	Change  admin.Change
	Changed admin.Changed
)

// Code identifies a state for programs, such as the reason why a director is not eligible.
type Code string
