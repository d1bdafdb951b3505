package api

import "github.com/drover-lb/drover/internal/access"

// Difference is a subject, such as the users, that must be equal on all directors, but is not.
type Difference struct {
	Subject string `json:"subject"`
	// Variants has the directors that agree with each other, the largest group first.
	Variants [][]Copy `json:"variants"`
	Seconds  float64  `json:"seconds"` // since the reporting director noticed it
	// Optional is set if the cluster works as intended nevertheless.
	Optional bool `json:"optional,omitempty"`
}

// Copy is the subject of a [Difference] on one director.
type Copy struct {
	Node   string `json:"node"`
	Origin string `json:"origin"` // a file, or a few words such as "not set"
}

// AccessProblem is a problem in the certificate, client_ca or users of a director's API.
type AccessProblem struct {
	Node string `json:"node"`
	access.Problem
}
