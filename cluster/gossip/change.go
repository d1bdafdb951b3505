package gossip

// Handover requests a change of the active director.
type Handover struct {
	Group     string `json:"group,omitempty" doc:"The group of VIPs. Default: every group."`
	To        string `json:"to,omitempty" doc:"The name of the next active director. Default: the first successor of the group."`
	Why       string `json:"why,omitempty" doc:"The reason, for the events."`
	By        string `json:"by,omitempty" doc:"Ignored over HTTPS, where the authenticated user is recorded."`
	Force     bool   `json:"force,omitempty" doc:"Hand over even if that loses acknowledged changes."`
	Forwarded bool   `json:"forwarded,omitempty" doc:"Only for requests between directors."`
}

// Code identifies a state for programs, such as the reason why a director is not eligible.
type Code string
