package api

// Alone asks a director to serve without a majority.
type Alone struct {
	Seconds float64 `json:"seconds" doc:"For how long from now, at most a week"`
	Group   string  `json:"group,omitempty" doc:"The group of VIPs; by default all"`
	Node    string  `json:"node,omitempty" doc:"If set, it must be the director that gets the request"`
	By      string  `json:"by,omitempty" doc:"The user, for the event"`
}

// PromotedAlone is the response to [Alone].
type PromotedAlone struct {
	Node    string   `json:"node"`
	Version string   `json:"version,omitempty"` // of the specification that the director serves
	Groups  []Group  `json:"groups"`
	Skipped []string `json:"skipped,omitempty"` // the groups that it may not serve, with reasons
}
