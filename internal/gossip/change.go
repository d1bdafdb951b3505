package gossip

import (
	"encoding/json"
	"fmt"
	"net/http"
)

// Handover requests a change of the active director.
type Handover struct {
	Group string `json:"group,omitempty"` // "": every group
	To    string `json:"to,omitempty"`    // "": any
	Why   string `json:"why,omitempty"`
	// Force hands over even if To lacks acknowledged changes, which are then lost.
	Force bool `json:"force,omitempty"`
	// Forwarded means that another director forwarded the request.
	Forwarded bool `json:"forwarded,omitempty"`
}

// Change distributes a new specification to all directors.
type Change struct {
	Content   string `json:"content"`
	Who       string `json:"who,omitempty"`
	What      string `json:"what,omitempty"`
	IfVersion string `json:"if_version,omitempty"` // apply only if this is the version in force
	DryRun    bool   `json:"dry_run,omitempty"`
	// Force permits VIPs that other hosts use.
	Force bool `json:"force,omitempty"`
	// KeepDrains carries the drains that commands have started over into Content.
	KeepDrains bool `json:"keep_drains,omitempty"`
	// AllowOutage overrides min_servers.
	AllowOutage bool `json:"allow_outage,omitempty"`
}

// Changed is the response to a Change.
type Changed struct {
	Version   string            `json:"version"`
	Unchanged bool              `json:"unchanged,omitempty"`
	Stored    []string          `json:"stored"` // directors that have stored it on disk
	Missing   map[string]string `json:"missing,omitempty"`
	// Unfit has the directors whose own files lack something that the specification needs, with a description: they store it but do not apply it.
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
}

// Error is returned by a director that did not execute a request.
type Error struct {
	Status int    `json:"-"` // HTTP status
	Text   string `json:"error"`
}

// Refuse returns an Error with an HTTP status.
func Refuse(status int, format string, args ...any) error {
	return &Error{Status: status, Text: fmt.Sprintf(format, args...)}
}

func (e *Error) Error() string { return e.Text }

// HTTPStatus returns the status of the response.
func (e *Error) HTTPStatus() int { return e.Status }

// Conflict reports whether the specification has been changed in the meantime.
func (e *Error) Conflict() bool { return e.Status == http.StatusConflict }
