package reach

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"

	"github.com/drover-lb/drover/cluster/gossip"
)

// confirmTimeout limits the wait for other directors, whose round takes up to reachTimeout.
const confirmTimeout = 2 * reachTimeout

// peerReach is another director that reaches real servers. The zero value stands for none.
type peerReach struct {
	name string
	result
}

// reason returns why a director with the result own must leave the VIPs to p; "" if there is no such director.
func (p peerReach) reason(own gossip.Reach) string {
	if p.name == "" {
		return ""
	}
	return fmt.Sprintf("none of %d real servers can be reached, and %s reaches %d of %d", own.Asked, p.name, p.Reached, p.Asked)
}

// Serve handles a request of [gossip.KindReach].
func (r *Checker) Serve(ctx context.Context, _ string, _ []byte) ([]byte, error) {
	return json.Marshal(r.try(ctx, 0))
}

// findBetter returns another director that reaches real servers. If there is none, the real servers are at fault.
//
// An announcement is not enough, because the event that has cut off the servers may have hit that director, too, and gossip takes
// seconds to notice. Only for confirmed, the result of the previous round, does it suffice: one lost request must not move the
// VIPs back.
func (r *Checker) findBetter(ctx context.Context, confirmed string) peerReach {
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	others := r.o.Others()
	maps.DeleteFunc(others, func(_ string, d gossip.Director) bool { return d.Reach == nil || d.Reach.Reached == 0 })
	if d, ok := others[confirmed]; ok {
		return peerReach{confirmed, result{Reach: *d.Reach, Servers: r.ask(ctx, confirmed).Servers}}
	}
	results := make(chan peerReach, len(others))
	for name := range others {
		go func() { results <- peerReach{name, r.ask(ctx, name)} }()
	}
	for range others {
		if p := <-results; p.Reached > 0 {
			return p
		}
	}
	return peerReach{}
}

// ask returns what another director reaches now; zero if it does not respond.
func (r *Checker) ask(ctx context.Context, name string) result {
	b, err := r.o.Request(ctx, name, gossip.KindReach, nil)
	var now result
	if err != nil || json.Unmarshal(b, &now) != nil {
		return result{}
	}
	return now
}
