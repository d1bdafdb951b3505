package apiserver

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/apisocket"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/admin"
)

// Handover moves VIPs to another director.
func (s *Server) Handover(ctx context.Context, h gossip.Handover) error {
	if err := s.needsCluster("no other director can take its VIPs; to remove them from this host, stop drover-director"); err != nil {
		return err
	}
	return s.director.Roles.Handover(ctx, h)
}

// Reversals returns warnings if a handover would not last.
func (s *Server) Reversals(h gossip.Handover) []string { return s.director.Standings.Reversals(h) }

func (s *Server) maintenance(ctx context.Context, x api.Maintenance) error {
	if !x.On {
		if err := s.director.Maintenance.Persist(false); err != nil {
			return fmt.Errorf("maintenance stays on, because its end cannot be stored: %w", err)
		}
		s.director.Maintenance.Set(false)
		return nil
	}
	if err := s.needsCluster("no other director can take its VIPs; to remove them from this host, stop drover-director"); err != nil {
		return err
	}
	if x.Force {
		s.director.Maintenance.Set(true)
	} else if err := s.director.Maintenance.Enter(ctx); err != nil {
		return err
	}
	if !x.Persist {
		return nil
	}
	if err := s.director.Maintenance.Persist(true); err != nil {
		return fmt.Errorf("maintenance is on, but may end at the next restart, because it cannot be stored: %w", err)
	}
	return nil
}

// needsCluster rejects a request that a standalone director cannot carry out; why is the reason.
func (s *Server) needsCluster(why string) error {
	if o := s.director.Settings; o != nil && o.Standalone {
		return admin.Refuse(http.StatusUnprocessableEntity, "this is a standalone director: %s", why)
	}
	return nil
}

func (s *Server) forceVoters(ctx context.Context) (api.Voters, error) {
	voters, err := s.director.Voters.Force(ctx)
	return api.Voters{Voters: voters}, err
}

func (s *Server) promoteAlone(ctx context.Context, a api.Alone) (*api.PromotedAlone, error) {
	if self := s.director.Settings.Name; a.Node != "" && a.Node != self {
		return nil, admin.Refuse(http.StatusConflict, "this director is %s, and can only promote itself alone: run this on %q", self, a.Node)
	}
	skipped, err := s.director.PromoteAlone(ctx, a.Group, time.Duration(a.Seconds*float64(time.Second)), apisocket.Caller(ctx, a.By))
	if err != nil {
		return nil, err
	}
	c, err := s.View.ClusterWithoutChecks(ctx)
	if err != nil {
		return nil, err
	}
	return &api.PromotedAlone{Node: c.Node, Version: c.Spec.Version, Groups: c.Groups, Skipped: skipped}, nil
}
