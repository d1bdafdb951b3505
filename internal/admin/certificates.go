package admin

import "time"

// Order is the state of a name for which a distributor obtains certificates by ACME.
type Order struct {
	Name     string    `json:"name"`
	Expires  time.Time `json:"expires,omitzero"` // zero if none has been issued
	Next     time.Time `json:"next_order"`
	Ordering bool      `json:"ordering,omitempty"`
	Error    string    `json:"error,omitempty"` // of the last order
}
