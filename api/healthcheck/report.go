package healthcheck

import "time"

// Cause identifies for programs why a probe failed or a real server is down. Later versions may add causes.
type Cause string

// Causes of failures.
const (
	CauseRefused      Cause = "refused"        // the port is closed
	CauseBadReply     Cause = "bad_reply"      // the server replied, but not as expected
	CauseTimeout      Cause = "timeout"        // no reply at the server's own address
	CauseTimeoutAtVIP Cause = "timeout_at_vip" // no reply at the VIP, which the server may lack
	CauseError        Cause = "error"          // any other failure of a probe, such as a missing route
	CauseNotListening Cause = "not_listening"  // the agent reports that no process listens on the port
	CauseListenerGone Cause = "listener_gone"  // the same, for a service without checks
	CauseHostGone     Cause = "host_gone"      // probes fail, and the heartbeats of the agent have stopped
	CauseHeldDown     Cause = "held_down"      // probes succeed again, but flap_hold has not passed
	CauseDirectorHung Cause = "director_hung"  // probes succeed again, but the table of a hung director on its host still forwards
	CauseEjected      Cause = "ejected"        // probes succeed, but its clients have failed
	CauseOtherRole    Cause = "other_role"     // only checks that select a role fail, and the server replies to them
)

// Report is the state of a service with checks, for users.
type Report struct {
	Service string         `json:"service"` // such as "TCP 192.0.2.10:80"
	Name    string         `json:"name"`
	Panics  bool           `json:"panics,omitempty"` // too many servers went down at once, and stay in use
	Sorry   bool           `json:"sorry,omitempty"`  // the sorry server is in use
	Servers []ServerReport `json:"servers"`
	// Unproven is set if servers stay in use although they fail a changed check, because it has never passed on any server.
	Unproven bool `json:"unproven,omitempty"`
}

// ServerReport is the state of a real server.
type ServerReport struct {
	Server string    `json:"server"` // address and port
	Name   string    `json:"name"`
	State  string    `json:"state"`            // up, down or unknown
	Kept   bool      `json:"kept,omitempty"`   // down, but still in use
	Weight uint32    `json:"weight"`           // effective weight
	Factor float64   `json:"factor,omitempty"` // load-based factor of the configured weight, if enabled
	Since  time.Time `json:"since,omitzero"`
	Reason string    `json:"reason,omitempty"` // why it is down, or the result of the last probe
	Cause  Cause     `json:"cause,omitempty"`  // of a failure in Reason
	Idle   bool      `json:"idle,omitempty"`   // it is up, and a check assigns it weight 0
}

// LastCheck is the latest result of the slowest check of a real server.
type LastCheck struct {
	Type  string    `json:"type"`
	Reply string    `json:"reply,omitempty"` // of the server, such as the status "200" for HTTP; "" if the type of check has nothing to add
	When  time.Time `json:"when"`
	Took  float64   `json:"took_seconds"`
	Error string    `json:"error,omitempty"` // "" if it succeeded
	Cause Cause     `json:"cause,omitempty"` // of Error
	// Failures counts how often the server's checks have marked it down since this director started.
	Failures int `json:"times_down"`
	// Replied is set if the probe succeeded, or the server replied with a failure.
	Replied bool `json:"-"`
	// Stalled is set if the probe failed with a [*StalledError].
	Stalled bool `json:"-"`
}
