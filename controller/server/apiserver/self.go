package apiserver

import (
	"context"
	"errors"
	"net/http"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/drains"
	"github.com/drover-lb/drover/api/spec/speckeys"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/admin"
)

// maxSelfViews limits the views that are computed for agents at a time. Each reads the whole table, and all hosts may ask at once.
const maxSelfViews = 2

// serveSelf responds to the request of an agent about its own host.
func (s *Server) serveSelf(ctx context.Context, from string, q api.SelfRequest) (out api.SelfResponse, _ error) {
	var err error
	switch _, isAgent := s.director.Node.Record(from, gossip.AgentRecord.Key()); {
	case !isAgent:
		err = admin.Refuse(http.StatusServiceUnavailable, "director %s does not know the agent %s yet", s.director.Settings.Name, from)
	case q.Drain != nil:
		out.Changed, err = s.drainSelf(ctx, from, *q.Drain)
	default:
		err = s.viewSelf(ctx, from, q.Progress, &out)
	}
	if err == nil {
		return out, nil
	}
	refusal := admin.Error{Status: http.StatusServiceUnavailable}
	if known, ok := errors.AsType[*admin.Error](err); ok {
		refusal = *known
	}
	refusal.Text = err.Error()
	return api.SelfResponse{Error: &refusal, Status: refusal.Status}, nil
}

// drainSelf starts or ends the drain of a node at its own request.
func (s *Server) drainSelf(ctx context.Context, node string, q admin.Drain) (*admin.Changed, error) {
	q.Server, q.Who = node, q.Who+" via the agent "+node
	if err := s.checkSelfDrain(ctx, &q); err != nil {
		return nil, admin.WithNotMade(err)
	}
	out, err := s.submitDrain(ctx, q, drainOrder{OfSelf: &q})
	if err == nil {
		api.HideSecrets(out)
		out.Warnings = nil // they may quote any part of the specification
	}
	return out, err
}

func (s *Server) checkSelfDrain(ctx context.Context, q *admin.Drain) error {
	if q.AllowOutage || q.AllowAbsent || q.Weight != 0 {
		return admin.Refuse(http.StatusForbidden, "a host may not use --allow-outage, --allow-absent or --weight: run that on a director")
	}
	if why := s.Lacks(admin.OpDrain); why != "" {
		return admin.Refuse(http.StatusUnprocessableEntity, "%s", why)
	}
	// Remnant of 0.10: it cannot edit such drains.
	if leader, _, err := s.director.Specification.Leader(ctx, false); err == nil && leader != s.director.Settings.Name {
		if m, known := s.director.Node.Member(leader); known && !(speckeys.Key{Since: "0.11.0"}).SupportedBy(m.Version) {
			return admin.Refuse(http.StatusUnprocessableEntity, "--self is not supported by the version on %s: upgrade to 0.11.0 first", leader)
		}
	}
	return q.Validate()
}

// viewSelf sets the progress of a node's drain in out or, if target is nil, its services.
func (s *Server) viewSelf(ctx context.Context, node string, target *admin.DrainTarget, out *api.SelfResponse) (err error) {
	select {
	case s.selfViews <- struct{}{}:
		defer func() { <-s.selfViews }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	if target != nil {
		q := drains.RequestFor(admin.DrainTarget{Server: node, Service: target.Service})
		q.Self = true
		out.Progress, err = s.progressOf(ctx, q)
	} else {
		out.Services, err = s.servicesOn(ctx, node)
	}
	return err
}

// servicesOn returns the services and pools with real servers on the host of a node, without their other servers.
func (s *Server) servicesOn(ctx context.Context, node string) (*api.Services, error) {
	if err := s.director.Specification.AwaitKnown(ctx); err != nil {
		return nil, err
	}
	cluster, err := s.View.ClusterWithoutChecks(ctx)
	if err != nil {
		return nil, err
	}
	list, each, err := s.View.StreamServices(ctx, api.ServiceQuery{ActiveOnly: true})
	if err != nil {
		return nil, err
	}
	host := drains.FindHost(&s.director.Specification.Written().Spec, cluster.Members, node)
	pools := list.Pools
	list.Services, list.Pools = []api.Service{}, nil
	each(func(svc *api.Service) {
		if own, ok := host.Select(svc); ok {
			list.Services = append(list.Services, own)
		}
	})
	for i := range pools {
		if own, ok := host.Select(&pools[i]); ok {
			list.Pools = append(list.Pools, own)
		}
	}
	return list, nil
}
