package apiserver

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cmd/internal/api"
	"github.com/drover-lb/drover/cmd/internal/app"
	"github.com/drover-lb/drover/cmd/internal/drains"
	"github.com/drover-lb/drover/controller/spec"
	"github.com/drover-lb/drover/controller/spec/edit"
	"github.com/drover-lb/drover/internal/access"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/gossip"
)

// rememberedState is the state of an agent that is only known from before the start of this director.
const rememberedState = "remembered"

// forgetMember makes all nodes forget a member of a pool.
func (s *Server) forgetMember(ctx context.Context, q api.Forget) (*api.Forgotten, error) {
	access.AuditDryRun(ctx, q.DryRun)
	if q.Server == "" {
		return nil, admin.Refuse(http.StatusBadRequest, "server is missing: expected the name or the address of a member")
	}
	name, pools, err := s.director.Members.Forget(edit.ParseServer(q.Server), q.DryRun)
	out := &api.Forgotten{Node: name, Pools: pools}
	if name == "" {
		return out, err
	}
	if slices.Contains(s.director.Voters(), name) {
		out.Warnings = append(out.Warnings, name+" is still a voter: replace it in cluster.voters")
	} else if older := gossip.WithoutLifeCycle(s.director.Node); len(older) > 0 {
		out.Warnings = append(out.Warnings, fmt.Sprintf("the earlier release on %s lists %s as having left", strings.Join(older, ", "), name))
	}
	if !q.DryRun {
		s.events.Add(slog.LevelInfo, "gossip", "%s has deleted the member %s", app.Caller(ctx, q.Who), name)
	}
	return out, nil
}

// adviseDeletion names the command that forgets a member in the reasons about its unreachable agent. The member must pass no check.
func (a *agentView) adviseDeletion(reasons []api.Reason) {
	if a.state != cluster.Failed.String() && a.state != rememberedState {
		return
	}
	for i := range reasons {
		if r := &reasons[i]; r.Source == "gossip" {
			r.Change += "; if it is gone for good, run drover server delete " + a.name
		}
	}
}

// completeAbsent adds the drain and the advice to a member that is not among the real servers of a service.
func (a *agentView) completeAbsent(svc *spec.Service, d *api.Server) {
	a.adviseDeletion(d.Reasons)
	if drain := svc.MemberDrain(a.name); drain.On {
		d.Drain = drains.OfAbsent(drain)
		d.Reasons = append(d.Reasons, api.Reason{Source: "specification", Text: "is drained",
			Change: fmt.Sprintf("drover server undrain %s %s", shellWord(svc.Name), a.name)})
	}
}
