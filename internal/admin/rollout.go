package admin

import (
	"time"

	"github.com/drover-lb/drover/internal/problem"
)

// RejectedByNode means that a distributor or an agent would reject a change, which was therefore not made.
const RejectedByNode Code = "rejected_by_node"

// States of a [Node].
const (
	NodeAccepts = "accepts" // it would accept the change of a dry run
	NodeRuns    = "running"
	NodeRejects = "rejected"
	NodePending = "pending" // it has accepted the change, but did not run it in time
	NodeUnknown = "unknown" // it is down, or does not respond
)

// Node is the state of a distributor or an agent that a change concerns.
type Node struct {
	Name  string `json:"name"`
	Kind  string `json:"kind" enum:"distributor,agent"`
	State string `json:"state" enum:"accepts,running,rejected,pending,unknown"`
	// Version is the version in force there; "" if there is none, or if it is unknown.
	Version string `json:"version,omitempty"`
	Reason  string `json:"reason,omitempty"` // of the states rejected, pending and unknown

	Private        bool `json:"-"` // Reason may quote a file of the node
	RejectsPresent bool `json:"-"` // it also rejects the version that the change replaces
}

// Revert requests a rollback that never restarts the drain of a command.
type Revert struct {
	Version     string `json:"version,omitempty" doc:"The version to restore. Default: undo the latest change, skipping ended drains."`
	Who         string `json:"who,omitempty" doc:"Ignored over HTTPS, where the history records the authenticated user."`
	What        string `json:"what,omitempty" doc:"The reason, for the history."`
	IfVersion   string `json:"if_version,omitempty" doc:"Fail with 409 unless this version is in force."`
	DryRun      bool   `json:"dry_run,omitempty" doc:"Only return the effects."`
	Force       bool   `json:"force,omitempty" doc:"Permit what force permits for a new specification, and a discarded version."`
	KeepDrains  bool   `json:"keep_drains,omitempty" doc:"With version: continue all drains that commands have started."`
	AllowOutage bool   `json:"allow_outage,omitempty" doc:"Override min_servers."`
}

// Origin identifies an applied version for people.
type Origin struct {
	Version string    `json:"version"`
	Who     string    `json:"who"`
	When    time.Time `json:"when"`
	What    string    `json:"what"`
}

// MaxVerify limits [Change.VerifySeconds].
const MaxVerify = time.Hour

// Outcomes of a [Verification].
const (
	Verifying   = "verifying"
	Kept        = "kept"
	Restored    = "restored"     // clients were worse off, and the previous version is in force again
	Superseded  = "superseded"   // a later change has replaced it, or prevents the restore; nothing was undone
	NotRestored = "not_restored" // clients are worse off, and the restore has failed
	Unverified  = "unknown"
)

// Verification is the state of a change with [Change.VerifySeconds].
type Verification struct {
	Version  string            `json:"version"`
	Outcome  string            `json:"outcome" enum:"verifying,kept,restored,superseded,not_restored,unknown"`
	Text     string            `json:"text"`               // the outcome, for people
	Evidence []problem.Problem `json:"evidence,omitempty"` // the problems that are new since the change
	InForce  string            `json:"in_force,omitempty"` // the applied version in force at the end, if it is known
	// NotObserved describes what a kept change concerns, but has no evidence for, such as "clients of service web".
	NotObserved []string `json:"not_observed,omitempty"`
}
