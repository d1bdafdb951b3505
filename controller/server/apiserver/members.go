package apiserver

import (
	"cmp"
	"context"
	"log/slog"
	"net/http"
	"slices"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/apisocket"
	"github.com/drover-lb/drover/api/spec/edit"
	"github.com/drover-lb/drover/internal/access"
	"github.com/drover-lb/drover/internal/admin"
)

// forgetMember makes all nodes forget a member of a pool.
func (s *Server) forgetMember(ctx context.Context, q api.Forget) (*api.Forgotten, error) {
	access.AuditDryRun(ctx, q.DryRun)
	if q.Server == "" {
		return nil, admin.Refuse(http.StatusBadRequest, "server is missing: expected the name or the address of a member")
	}
	name, pools, err := s.director.Reaper.Forget(edit.ParseServer(q.Server), q.DryRun)
	if err == nil { // the incident of a member outlasts its place in the pool
		paged, found := s.View.DeleteServer(cmp.Or(name, q.Server), q.DryRun)
		if found && name == "" {
			name, pools = q.Server, paged
		}
	}
	out := &api.Forgotten{Node: name, Pools: pools}
	if name == "" {
		return out, err
	}
	if slices.Contains(s.director.Membership.Voters(), name) {
		out.Warnings = append(out.Warnings, name+" is still a voter: replace it in cluster.voters")
	}
	if !q.DryRun {
		s.events.Add(slog.LevelInfo, "gossip", "%s has deleted the member %s", apisocket.Caller(ctx, q.Who), name)
	}
	return out, nil
}
