package gossip

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"strings"
)

// Handover requests a change of the active director.
type Handover struct {
	Group     string `json:"group,omitempty" doc:"The group of VIPs. Default: every group."`
	To        string `json:"to,omitempty" doc:"The name of the next active director. Default: any other one."`
	Why       string `json:"why,omitempty" doc:"The reason, for the events."`
	By        string `json:"by,omitempty" doc:"Ignored over HTTPS, where the authenticated user is recorded."`
	Force     bool   `json:"force,omitempty" doc:"Hand over even if that loses acknowledged changes."`
	Forwarded bool   `json:"forwarded,omitempty" doc:"Only for requests between directors."`
}

// Change distributes a new specification to all directors.
type Change struct {
	Content     string `json:"content" doc:"The specification, as YAML text of at most 8 MiB." required:"true"`
	Who         string `json:"who,omitempty" doc:"Ignored over HTTPS, where the history records the authenticated user."`
	What        string `json:"what,omitempty" doc:"The message for the history."`
	IfVersion   string `json:"if_version,omitempty" doc:"Fail with 409 unless this version is in force; none if there must be none yet."`
	DryRun      bool   `json:"dry_run,omitempty" doc:"Only return the effects."`
	Force       bool   `json:"force,omitempty" doc:"Permit VIPs that other hosts use."`
	KeepDrains  bool   `json:"keep_drains,omitempty" doc:"Carry the drains that commands have started over into content."`
	AllowOutage bool   `json:"allow_outage,omitempty" doc:"Override min_servers."`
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

// NoVersion is the version of a specification that does not exist yet, as a condition of a change.
const NoVersion = "none"

// Outcome is the result of a change that has not come into force, as far as known.
type Outcome string

const (
	NotMade Outcome = "not made"
	Unknown Outcome = "unknown" // it may be in force, or come into force later
)

// Code identifies an error for programs.
type Code string

// LeaderChanged means that the director is not the active one, and has changed nothing.
const LeaderChanged Code = "leader_changed"

// AddressInUse means that new VIPs of a source are in use.
const AddressInUse Code = "address_in_use"

// Error is returned by a director that did not execute a request, or does not know whether it did.
type Error struct {
	Status  int     `json:"-"` // HTTP status
	Text    string  `json:"error"`
	Code    Code    `json:"code,omitempty"`
	Outcome Outcome `json:"outcome,omitempty"` // of a change of the specification
	// Addresses has the VIPs that an error with the code AddressInUse is about.
	Addresses []netip.Addr `json:"addresses,omitempty"`
}

// UnknownOutcome returns the error for a change that may have been made.
func UnknownOutcome(cause error) *Error {
	var known *Error
	if errors.As(cause, &known) && known.Outcome == Unknown {
		return known
	}
	return &Error{Status: http.StatusServiceUnavailable, Outcome: Unknown,
		Text: fmt.Sprintf("it is unknown whether the change was made: %v; drover history shows the outcome", cause)}
}

// InferOutcome completes an error with which a director of a release without outcomes has responded to a change.
func InferOutcome(e *Error) *Error {
	if e.Outcome != "" {
		return e
	}
	for _, phrase := range []string{"not acknowledged", "may have", "did not make the change"} {
		if strings.Contains(e.Text, phrase) {
			return UnknownOutcome(errors.New(e.Text))
		}
	}
	e.Outcome = NotMade
	if e.Text == "the active director has changed just now; try again" {
		e.Code = LeaderChanged
	}
	return e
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
