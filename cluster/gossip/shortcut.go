package gossip

// ShortcutRecord is published by the directors whose file has director.shortcut.
const ShortcutRecord Record[Shortcut] = "shortcut"

// Shortcut is the state of a director's shortcut past IPVS.
type Shortcut struct {
	// Percent is the share of the packets for services that have taken the shortcut within the last minute; nil if there were none.
	Percent *int `json:"percent,omitempty"`
	// Obstacles are the reasons why some or all packets take the usual path.
	Obstacles []string `json:"obstacles,omitempty"`
	// RespectsFirewall is set if services take the usual path while a rule must see each of their packets. Releases before 0.11 omit it.
	RespectsFirewall bool `json:"respects_firewall,omitempty"`
}
