package api

import (
	"time"

	"github.com/drover-lb/drover/internal/problem"
)

// Incident is an open incident, as sinks with events: [incident] receive it.
type Incident struct {
	Key      string           `json:"key"`
	Severity problem.Severity `json:"severity"`
	Since    time.Time        `json:"since"`
	Title    string           `json:"title"`
	Awaits   string           `json:"awaits,omitempty" doc:"The evidence that would end it, if its problems can no longer be observed."`
	// Delivered has the sinks that have accepted a message about it.
	Delivered []string `json:"delivered,omitempty"`
}
