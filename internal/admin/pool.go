package admin

import "time"

// BalanceStatus is the state of a pool.
type BalanceStatus struct {
	Name    string                `json:"name"`
	Waiting int                   `json:"waiting"` // requests in the queue
	Servers []BalanceServerStatus `json:"servers"`
	// Unresolved maps the real servers whose host names have no addresses to the reason.
	Unresolved map[string]string `json:"unresolved,omitempty"`
	MinServers int               `json:"min_servers,omitempty"`
}

// BalanceServerStatus is the state of a real server in a pool.
type BalanceServerStatus struct {
	Name    string `json:"name"`
	Address string `json:"address"`
	State   string `json:"state"` // see [Pool.State]
	Weight  int    `json:"weight"`
	Active  int    `json:"active"` // active requests and connections
	// Failures counts the requests that the server failed since the start: it refused the connection, closed it or took too long.
	Failures uint64 `json:"failures"`
	// Reason is why health checks have marked the server down. The distributor adds it.
	Reason string `json:"reason,omitempty"`

	Backup   bool      `json:"backup,omitempty"`
	Since    time.Time `json:"since,omitzero"` // when the state last changed, or the server was added
	Requests uint64    `json:"requests"`       // completed requests and connections
	Sent     uint64    `json:"sent_bytes"`     // to the server
	Received uint64    `json:"received_bytes"`

	SessionsUntil time.Time `json:"sessions_until,omitzero"` // see [Pool.SessionsUntil]

	// ReportedDown is set if the state is off because the server's agent or the active director reports a failure.
	ReportedDown bool `json:"reported_down,omitempty"`

	// The distributor adds the remaining fields.
	OtherRole    bool      `json:"other_role,omitempty"` // it is only down because checks select a role, such as the primary
	Drained      bool      `json:"drained,omitempty"`
	Checked      time.Time `json:"checked,omitzero"`        // start of the last probe
	CheckSeconds float64   `json:"check_seconds,omitempty"` // its duration
	// OffReason is why the cluster has taken a server with the state off out of service.
	OffReason string `json:"off_reason,omitempty"`
}
