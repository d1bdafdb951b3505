package keyshare

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/cluster/tickets"
	"github.com/drover-lb/drover/internal/admin"
)

const (
	// requestTimeout limits a request for keys.
	requestTimeout = 2 * time.Second
	// checkInterval is how often changes without an event are checked: a host that was suspended, a director that has become active.
	checkInterval = time.Second
	// requestSpread, multiplied by the number of nodes, is the time over which their requests are spread.
	requestSpread = time.Millisecond
)

// request requests the keys of a pool, with an encoded set as the response, or a change from a director.
type request struct {
	Pool   string              `json:"pool,omitempty"`
	Names  string              `json:"names,omitempty"` // in the certificate of a member's web server
	Change *admin.TicketChange `json:"change,omitempty"`
}

// rejectedPrefix marks the response to a member that must not have the keys. Other errors are temporary. It is the code of
// this response in the protocol, is never shown, and must not change.
const rejectedPrefix = "refused: "

// holder is a node that has announced the version of its keys.
type holder struct {
	node    string
	version tickets.Version
}

// holders returns the live directors with keys of a pool, except this node.
func holders(n *cluster.Node, directors []string, pool string) (out []holder) {
	for name, x := range gossip.TicketsRecord.Alive(n) {
		if v, err := tickets.ParseVersion(x.Sets[pool]); err == nil && name != n.Name() && slices.Contains(directors, name) {
			out = append(out, holder{name, v})
		}
	}
	return out
}

// requestNewer requests the keys of a pool from nodes with newer ones than have, newest first. It returns nil if no node
// has any. The error is from the last node that did not return them.
func requestNewer(ctx context.Context, n *cluster.Node, from []holder, what request, have tickets.Version, now func() time.Duration) (*tickets.Set, error) {
	from = slices.DeleteFunc(from, func(h holder) bool { return !have.Less(h.version) })
	if len(from) == 0 {
		return nil, nil
	}
	rand.Shuffle(len(from), func(i, j int) { from[i], from[j] = from[j], from[i] })
	slices.SortStableFunc(from, func(a, b holder) int {
		return cmp.Or(cmp.Compare(b.version.Epoch, a.version.Epoch), cmp.Compare(b.version.Change, a.version.Change))
	})
	select { // the members of a large pool must not all send their requests at once
	case <-time.After(rand.N(time.Duration(n.Size()) * requestSpread)):
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	q, err := json.Marshal(what)
	for _, h := range from {
		var answer []byte
		var set *tickets.Set
		call, cancel := context.WithTimeout(ctx, requestTimeout)
		answer, err = n.Request(call, h.node, gossip.KindTickets, q)
		cancel()
		if err == nil {
			set, err = tickets.Decode(answer, now())
		}
		if err == nil && have.Less(set.Version) {
			return set, nil
		}
		if ctx.Err() != nil {
			break
		}
	}
	if err != nil {
		return nil, fmt.Errorf("no node returned the keys of pool %s: %w", what.Pool, err)
	}
	return nil, nil
}
