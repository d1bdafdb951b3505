package admin

import (
	"fmt"
	"strings"
)

// Handshakes counts the TCP connections of the last minute by what their clients got. They are a sample at high rates, and a few seconds
// old. Only failures of clients that were served before count.
type Handshakes struct {
	Clients   int `json:"clients,omitempty"` // of a service: addresses that were served in the last hour
	Completed int `json:"completed"`
	Failed    int `json:"failed"`
	// Unanswered were completed, but the client sent data and closed without receiving any.
	Unanswered int `json:"unanswered"`
}

// Add adds the counts of another director, which may know the same clients.
func (h *Handshakes) Add(o *Handshakes) {
	h.Clients = max(h.Clients, o.Clients)
	h.Completed += o.Completed
	h.Failed += o.Failed
	h.Unanswered += o.Unanswered
}

// Text returns for example "handshakes in the last minute: 480 completed, 2 failed; known clients: 60".
func (h *Handshakes) Text() string {
	var b strings.Builder
	fmt.Fprintf(&b, "handshakes in the last minute: %d completed, %d failed", h.Completed, h.Failed)
	if h.Unanswered > 0 {
		fmt.Fprintf(&b, ", %d closed without a reply", h.Unanswered)
	}
	if h.Clients > 0 {
		fmt.Fprintf(&b, "; known clients: %d", h.Clients)
	}
	return b.String()
}
