package apiserver

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/routes"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/controller/server/siteview"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/phrase"
)

const eventsCall = gossip.Call[gossip.EventsRequest, []admin.Event](gossip.KindEvents)

func (s *Server) clusterEventsRoute() routes.Route {
	serve := func(ctx context.Context, r *http.Request) (*api.ClusterEvents, error) {
		after := make(map[string]uint64)
		for field := range strings.FieldsFuncSeq(r.FormValue("after"), func(c rune) bool { return c == ',' }) {
			name, text, _ := strings.Cut(field, ":")
			seq, err := strconv.ParseUint(text, 10, 64)
			if err != nil {
				return nil, admin.Refuse(http.StatusBadRequest, "after (%.80q) must be the field next of an earlier response", field)
			}
			after[name] = seq
		}
		return s.clusterEvents(ctx, after), nil
	}
	return routes.Route{Roles: routes.Viewers,
		Handler: routes.WithQuery(api.GetClusterEvents, serve), Doc: "List the events of all directors, oldest first",
		Query: map[string]string{"after": "The field next of an earlier response. Only newer events are listed."}}
}

// clusterEvents collects the events of all directors whose numbers are above those in after.
func (s *Server) clusterEvents(ctx context.Context, after map[string]uint64) *api.ClusterEvents {
	ctx, cancel := context.WithTimeoutCause(ctx, siteview.PeerTimeout, fmt.Errorf("no response after %s", siteview.PeerTimeout))
	defer cancel()
	out := &api.ClusterEvents{Events: []api.NodeEvent{}, Missing: make(map[string]string)}
	next := make(map[string]uint64)
	var mu sync.Mutex // guards out and next
	var all sync.WaitGroup
	names := append(slices.Clone(s.director.Membership.Directors()), s.director.Settings.Name)
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		all.Go(func() {
			list, err := s.eventsOf(ctx, name, after[name])
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				out.Missing[name] = phrase.Cause(err)
			}
			next[name] = after[name]
			for i := range list {
				out.Events, next[name] = append(out.Events, api.NodeEvent{Node: name, Event: list[i]}), list[i].Seq
			}
		})
	}
	all.Wait()
	slices.SortStableFunc(out.Events, func(a, b api.NodeEvent) int { return cmp.Or(a.When.Compare(b.When), cmp.Compare(a.Node, b.Node)) })
	var fields []string
	for _, name := range slices.Sorted(maps.Keys(next)) {
		fields = append(fields, fmt.Sprintf("%s:%d", name, next[name]))
	}
	out.Next = strings.Join(fields, ",")
	return out
}

func (s *Server) eventsOf(ctx context.Context, director string, after uint64) (list []admin.Event, err error) {
	if director == s.director.Settings.Name {
		return s.serveEvents(ctx, gossip.EventsRequest{After: after})
	}
	if m, ok := s.director.Node.Member(director); !ok || m.State != cluster.Alive {
		return nil, fmt.Errorf("%s is not running, or is unreachable", director)
	}
	return eventsCall.Ask(ctx, s.director.Node, director, gossip.EventsRequest{After: after})
}

// serveEvents returns the events of this director, without waiting for one.
func (s *Server) serveEvents(_ context.Context, q gossip.EventsRequest) ([]admin.Event, error) {
	return s.EventsAfter(q.After), nil
}
