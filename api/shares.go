package api

import (
	"fmt"
	"math"
	"strings"
)

// Share is the part of a service's new clients that one of its pools gets.
type Share struct {
	Pool       string  `json:"pool"`
	Configured int     `json:"configured_percent"`
	Actual     float64 `json:"actual_percent" doc:"By the weights in the kernel."`
}

// Shift changes the shares of a service's pools.
type Shift struct {
	Service string         `json:"service" doc:"The name of the service, or its field service in GET /v1/services." required:"true"`
	Shares  map[string]int `json:"shares" doc:"Percentages by pool. If one pool is omitted, it gets the rest." required:"true"`

	IfVersion     string  `json:"if_version,omitempty" doc:"Fail with 409 unless this version of the specification is in force."`
	DryRun        bool    `json:"dry_run,omitempty" doc:"Only return the effects."`
	AllowOutage   bool    `json:"allow_outage,omitempty" doc:"Override min_servers."`
	VerifySeconds float64 `json:"verify_seconds,omitempty" doc:"How long to watch clients; a change that harms them is undone."`
	Who           string  `json:"who,omitempty" doc:"Ignored over HTTPS, where the history records the authenticated user."`
	What          string  `json:"what,omitempty" doc:"The message for the history."`
}

// DescribeShares returns a text such as "blue 95% (actual 100%), green 5% (actual 0%)".
func DescribeShares(shares []Share) string {
	texts := make([]string, len(shares))
	for i, x := range shares {
		texts[i] = fmt.Sprintf("%s %d%% (actual %g%%)", x.Pool, x.Configured, math.Round(x.Actual*10)/10)
	}
	return strings.Join(texts, ", ")
}
