package admin

import "github.com/drover-lb/drover/internal/problem"

// States of a verdict, and severities of problems.
const (
	Healthy  = "healthy"  // clients are served, and the configured redundancy is available
	Degraded = "degraded" // clients are served, but a part has failed, or the next failure would affect them
	Critical = "critical" // some clients are not served
	// Undetermined means that the daemon is starting or does not respond.
	Undetermined = "unknown"
	// Notice is the severity of a problem that does not affect the verdict.
	Notice = "notice"
)

// Verdict states whether clients are served, and whether they would still be after one more failure.
type Verdict struct {
	State string `json:"state"`
	// Summary describes the most severe problems in a few words; "" if State is Healthy.
	Summary string `json:"summary,omitempty"`
	// Counts describes the size and state of the site, such as "1 of 1 VIP served, 2 of 2 services in, 4 of 4 real servers in".
	Counts   string            `json:"counts"`
	Problems []problem.Problem `json:"problems"` // the most severe first
	// Merged has the failures of real servers in further services and pools, which Problems only counts.
	Merged []problem.Problem `json:"-"`
}

// Code returns the exit status of a monitoring plugin for the verdict: 0, 1, 2, or 3 for unknown.
func (v *Verdict) Code() int {
	switch v.State {
	case Healthy:
		return 0
	case Degraded:
		return 1
	case Critical:
		return 2
	}
	return 3
}
