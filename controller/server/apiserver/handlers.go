package apiserver

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/apisocket"
	"github.com/drover-lb/drover/api/routes"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/access"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/conf/notifyconf"
	"github.com/drover-lb/drover/internal/phrase"
)

// maxReason limits the reason of a handover in events, in bytes.
const maxReason = 200

func (s *Server) testSinks(ctx context.Context, x api.SinkTest) ([]api.SinkTested, error) {
	x.Who = apisocket.Caller(ctx, x.Who)
	return s.Notifications.Test(ctx, x)
}

func (s *Server) serveApply(ctx context.Context, r *http.Request) (*admin.Changed, error) {
	ch, err := decodeChange(r)
	if err != nil {
		return nil, err
	}
	if u := routes.Restricted(ctx); u != nil && !ch.DryRun {
		return nil, routes.Forbid(u, "change the specification; it may run drover apply --dry-run and drover diff FILE")
	}
	out, err := s.apply(ctx, ch)
	return hideSecrets(ctx, out), err
}

func (s *Server) serveRollback(ctx context.Context, r *http.Request) (*admin.Changed, error) {
	ch, err := decodeChange(r)
	if err != nil {
		return nil, err
	}
	version := r.PathValue("version")
	if u := routes.Restricted(ctx); u != nil {
		history, err := s.History(ctx)
		switch {
		case ch.Force || ch.AllowOutage:
			return nil, routes.Forbid(u, "use --force or --allow-outage")
		case err != nil:
			return nil, admin.WithNotMade(err)
		case !slices.ContainsFunc(api.Lineage(history), func(e api.Entry) bool { return e.Version == version }):
			return nil, admin.Refuse(http.StatusNotFound, "%q is not an earlier version; drover history lists them", version)
		}
	}
	out, err := s.Change(ctx, ch, version)
	return hideSecrets(ctx, out), err
}

func (s *Server) serveHandover(ctx context.Context, h gossip.Handover) (*api.Cluster, error) {
	if u := routes.Restricted(ctx); u != nil && (h.To == "" || h.Group != "" || h.Force) {
		return nil, routes.Forbid(u, "step down, or use --group or --force; it may run drover promote NODE")
	}
	if h.By == "" { // Remnant of 0.10: its drover restart puts the user into the reason.
		h.Why, h.By, _ = strings.Cut(h.Why, ", by ")
	}
	if by := apisocket.Caller(ctx, h.By); by != "" {
		h.Why = phrase.Line(h.Why, maxReason) + ", by " + by
	}
	if u := access.FromContext(ctx); u != nil {
		h.Forwarded = false
		s.AddEvent(slog.LevelInfo, notifyconf.Handover, fmt.Sprintf("%s requests a handover over the API", u))
	}
	reversals := s.Reversals(h)
	if err := s.Handover(ctx, h); err != nil {
		return nil, err
	}
	out, err := s.View.LocalCluster(ctx)
	if err == nil {
		out.Reversals = reversals
	}
	return out, err
}
