package api

import (
	"fmt"
	"time"
)

// Incomplete is the progress of a director that lacks entries of an active one.
type Incomplete struct {
	Received uint64 `json:"received"`
	Total    uint64 `json:"total"`
	// LeftSeconds is when the kernel's synchronisation alone will have completed the table; absent if that is unknown.
	LeftSeconds int64 `json:"left_seconds,omitempty"`
	// AtRisk counts the established connections that it may lack, and that no agent would restore.
	AtRisk uint64 `json:"at_risk"`
	// Moving is set if it has all connections, but may lack the new servers of persistent clients or UDP flows.
	Moving bool `json:"moving,omitempty"`
}

// Text returns for example "20480 of 120000 entries fetched, complete in 15m0s at the latest".
func (i *Incomplete) Text() string {
	if i.Moving {
		return "comparing persistent clients and UDP flows"
	}
	text := fmt.Sprintf("%d of %d entries fetched", i.Received, max(i.Total, i.Received))
	if i.Received >= i.Total && i.Total > 0 {
		text += " and being verified"
	}
	if i.LeftSeconds > 0 {
		text += fmt.Sprintf(", complete in %s at the latest", time.Duration(i.LeftSeconds)*time.Second)
	}
	return text
}
