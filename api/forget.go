package api

// Forget requests that all nodes forget a member of a pool.
type Forget struct {
	Server string `json:"server" doc:"The name or the address of the member."`
	Who    string `json:"who,omitempty" doc:"Ignored over HTTPS, where the event names the authenticated user."`
	DryRun bool   `json:"dry_run,omitempty" doc:"Only check whether the member can be forgotten."`
}

// Forgotten is the result of a [Forget].
type Forgotten struct {
	Node     string   `json:"node"` // "" if there is no such member
	Pools    []string `json:"pools,omitempty"`
	Warnings []string `json:"warnings,omitempty"`
}
