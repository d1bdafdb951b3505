package healthcheck

// SharedPath is the path to a real server: its port, forwarding method, and the type, port and flags of its tunnel.
type SharedPath [5]uint16

// SharedPaths has the configured path of a real server on the active director, and the changes that lead to it.
type SharedPaths struct {
	To      SharedPath     `json:"to"`
	Changes []SharedChange `json:"from,omitempty"`
}

type SharedChange struct {
	From    SharedPath `json:"p"`
	Step    uint8      `json:"s,omitempty"`
	Failure string     `json:"r,omitempty"`
}

// Shared is the state of real servers that an active director sends to the others, as JSON. Clocks may differ, so times are sent as ages in
// milliseconds; future times are negative.
type Shared struct {
	Services map[string]map[string]SharedServer `json:"services"`      // by the text of the service and server
	Cut      bool                               `json:"cut,omitempty"` // more servers exist, all of them up
}

// SharedServer is the state of one real server.
type SharedServer struct {
	State  string `json:"s"`
	Checks string `json:"c,omitempty"` // if different from State
	Since  int64  `json:"t,omitempty"`
	Reason string `json:"r,omitempty"`
	Flaps  int    `json:"f,omitempty"`
	Fell   int64  `json:"fell,omitempty"`
	Hold   int64  `json:"hold,omitempty"`
	Ramp   int64  `json:"ramp,omitempty"`
	Factor int    `json:"w,omitempty"` // load-based factor of its weight, per mille; 0 means 1000
	Cause  Cause  `json:"why,omitempty"`
	Given  uint32 `json:"g,omitempty"` // the weight that its checks assign, plus 1; 0 if they assign none

	Paths *SharedPaths `json:"p,omitempty"`

	// See Memory in controller/health.
	Replied  bool  `json:"re,omitempty"`
	Late     bool  `json:"la,omitempty"`
	Unfit    bool  `json:"un,omitempty"`
	Spared   bool  `json:"sp,omitempty"`
	KeptLate int64 `json:"kl,omitempty"`

	// See Verdict in controller/health.
	Kept        bool  `json:"k,omitempty"`
	Provisional bool  `json:"pv,omitempty"`
	Rejecting   bool  `json:"rj,omitempty"`
	Retained    bool  `json:"rt,omitempty"`
	Fault       uint8 `json:"ft,omitempty"`
}
