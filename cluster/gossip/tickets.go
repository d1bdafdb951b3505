package gossip

// TicketKeys is announced by a director in a replicated record. It identifies the keys of session tickets that the director has, without
// containing the keys.
type TicketKeys struct {
	Sets map[string]string `json:"sets,omitempty"` // versions of the key sets, by pool
}
