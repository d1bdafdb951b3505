package siteview

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster/election"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/phrase"
)

// PeerTimeout limits the wait for the kernel state of another director.
const PeerTimeout = 2 * time.Second

// PeerSet selects the other directors whose counters a list of services includes.
type PeerSet int

// Sets of peers.
const (
	NoPeers     PeerSet = iota
	ActivePeers         // those that serve a VIP, which have the weights and the connections
	AllPeers
)

// peerCounters returns the counters of the selected directors, and the reason for each missing response. A standby only contributes its
// traffic, so it need not send the real servers without any.
func (s *Reader) peerCounters(ctx context.Context, v *view, set PeerSet) (got map[string]tableCounters, missing map[string]string) {
	anycast := slices.ContainsFunc(v.full.VIPs, func(vip spec.VIP) bool { return vip.IsAnycast() })
	active := slices.Collect(maps.Values(v.active))
	requests := make(map[string]TableRequest)
	for _, peer := range s.director.Membership.Peers() {
		if serves := anycast || slices.Contains(active, peer); serves || set == AllPeers {
			requests[peer] = TableRequest{Op: "list", OnlyTraffic: !serves}
		}
	}
	return askEach[tableCounters](ctx, s, requests)
}

// AskTables sends a request to all peers at once, so that one that hangs does not use up the time of the others. It returns their
// responses, and the reason for each missing one.
func AskTables[T any](ctx context.Context, s *Reader, peers []string,
	r TableRequest) (got map[string]T, missing map[string]string) {
	requests := make(map[string]TableRequest, len(peers))
	for _, peer := range peers {
		requests[peer] = r
	}
	return askEach[T](ctx, s, requests)
}

// askEach is like [AskTables] with a request for each peer.
func askEach[T any](ctx context.Context, s *Reader, requests map[string]TableRequest) (got map[string]T, missing map[string]string) {
	node, limit := s.director.Node, PeerTimeout+s.workTime()
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("no response after %s", limit))
	defer cancel()
	got = make(map[string]T)
	var mu sync.Mutex // guards got and missing
	var all sync.WaitGroup
	for peer, r := range requests {
		all.Go(func() {
			t, err := gossip.Call[TableRequest, T](gossip.KindTable).Ask(ctx, node, peer, r)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				if missing == nil {
					missing = make(map[string]string)
				}
				missing[peer] = phrase.Cause(err)
				return
			}
			got[peer] = t
		})
	}
	all.Wait()
	return got, missing
}

// agents returns the nodes that have announced themselves as real servers, except former nodes whose address another one has taken over.
func (s *Reader) agents() []agentView {
	var out []agentView
	for r, agent := range gossip.Agents(s.director.Node) {
		a := agentView{name: r.Node, state: r.State.String(), since: time.Now().Add(-s.director.Node.Absence(r.Node)), agent: agent}
		if x, ok := s.director.Node.Member(r.Node); ok {
			a.state, a.since = x.State.String(), x.Since
		}
		out = append(out, a)
	}
	for name, agent := range s.director.Members.Remembered() {
		out = append(out, agentView{name: name, state: rememberedState, since: s.start, agent: &agent})
	}
	slices.SortFunc(out, func(a, b agentView) int { return strings.Compare(a.name, b.name) })
	return out
}

// activeDirectors returns the active director of each group, as far as known.
func (s *Reader) activeDirectors(ctx context.Context) (map[string]string, error) {
	out := make(map[string]string)
	for _, g := range s.director.Settings.Groups {
		st, err := s.director.Election.Status(ctx, g)
		switch {
		case err != nil:
			return nil, err
		case st.Role == election.Active:
			out[g] = s.director.Settings.Name
		default:
			out[g] = st.Holder
		}
	}
	f, _ := s.director.Specification.InForce()
	for i := range f.Spec.VIPs {
		if g := f.Spec.VIPs[i].Group; out[g] == "" {
			out[g] = out[s.director.Roles.GroupOf(g)]
		}
	}
	return out, nil
}

// rememberedState is the state of an agent that is only known from before the start of this director.
const rememberedState = "remembered"

// TableRequest is a request from another director that concerns the kernel table.
type TableRequest struct {
	Op       string       `json:"op"` // list, zero or timeouts
	Service  string       `json:"service,omitempty"`
	Timeouts api.Timeouts `json:"timeouts,omitzero"` // to set
	// OnlyTraffic allows a list without the real servers that have had no traffic.
	OnlyTraffic bool `json:"only_traffic,omitempty"`
}
