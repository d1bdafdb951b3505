package admin

import "encoding/json"

// Change distributes a new specification to all directors.
type Change struct {
	Content     string `json:"content" doc:"The specification, as YAML text of at most 8 MiB." required:"true"`
	Who         string `json:"who,omitempty" doc:"Ignored over HTTPS, where the history records the authenticated user."`
	What        string `json:"what,omitempty" doc:"The reason, for the history, which joins its lines."`
	IfVersion   string `json:"if_version,omitempty" doc:"Fail with 409 unless this version is in force; none if there must be none yet."`
	DryRun      bool   `json:"dry_run,omitempty" doc:"Only return the effects."`
	Force       bool   `json:"force,omitempty" doc:"Permit used VIPs, conflicts with sources, and keys that a node may lack."`
	KeepDrains  bool   `json:"keep_drains,omitempty" doc:"Carry the drains that commands have started over into content."`
	AllowOutage bool   `json:"allow_outage,omitempty" doc:"Override min_servers."`
	AllowAbsent bool   `json:"allow_absent,omitempty" doc:"Permit settings for members that have yet to join their pools."`
	// The following fields only apply to PUT /v1/spec.
	AllowRejection bool    `json:"allow_rejection,omitempty" doc:"Store the specification even if distributors or agents would reject it."`
	VerifySeconds  float64 `json:"verify_seconds,omitempty" doc:"How long to watch clients; a change that harms them is undone."`
	Restores       string  `json:"restores,omitempty" doc:"Only for requests between directors."`
}

// Changed is the response to a Change.
type Changed struct {
	Version   string            `json:"version"`
	Unchanged bool              `json:"unchanged,omitempty"`
	Stored    []string          `json:"stored"` // directors that have stored it on disk
	Missing   map[string]string `json:"missing,omitempty"`
	// Unfit has the directors whose own files lack something that the specification needs, with a description: they store it but do
	// not apply it.
	Unfit map[string]string `json:"unfit,omitempty"`
	// Lacking has the pools without members, with the existing ones: their services only have the real servers that are listed explicitly.
	Lacking  map[string]string `json:"lacking,omitempty"`
	Plan     json.RawMessage   `json:"plan,omitempty"`
	Warnings []string          `json:"warnings,omitempty"`
	// Changes has the differences to the previous specification.
	Changes []string `json:"changes,omitempty"`
	// KeptDrains has the drains that [Change.KeepDrains] has carried over.
	KeptDrains []string `json:"kept_drains,omitempty"`
	// Outages has the services and pools that the change leaves without enough real servers.
	Outages []string `json:"outages,omitempty"`
	// Shares has a sentence with the shares that the kernel can give to the pools, for each service in which they may change.
	Shares []string `json:"shares,omitempty"`
	// Servers has the real servers of a [Drain] as SERVICE/SERVER, and Effects one sentence for each of them.
	Servers []string `json:"servers,omitempty"`
	Effects []string `json:"effects,omitempty"`
	// EndedDrains has the real servers that a command had drained, and that are no longer drained.
	EndedDrains []string `json:"ended_drains,omitempty"`
	// Nodes has the distributors and agents that the change concerns.
	Nodes []Node `json:"nodes,omitempty"`
	// Verification is the state of the verification that the change has started.
	Verification *Verification `json:"verification,omitempty"`
	// Forwarded is set on the director that has received the request, if another one has made the change.
	Forwarded bool `json:"-"`

	// A [Revert] either has Restored a version and Undone an applied one, or only changes drains, and Applied stays in force.
	Restored string  `json:"restored,omitempty"`
	Undone   *Origin `json:"undone,omitempty"`
	Applied  *Origin `json:"applied,omitempty"`
	// AlreadyUndone means that a verification has undone the latest change, so that a [Revert] without a version has changed nothing.
	AlreadyUndone bool `json:"already_undone,omitempty"`
}

// NoVersion is the version of a specification that does not exist yet, as a condition of a change.
const NoVersion = "none"
