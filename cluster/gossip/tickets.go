package gossip

import "github.com/drover-lb/drover/internal/admin"

// TicketKeys is announced by a director in a replicated record. It identifies the keys of session tickets that the director has, without
// containing the keys.
type TicketKeys struct {
	Sets map[string]string `json:"sets,omitempty"` // versions of the key sets, by pool
}

// TicketServer is announced in a replicated record by each member of a pool whose web server gets keys.
type TicketServer = admin.TicketServer
