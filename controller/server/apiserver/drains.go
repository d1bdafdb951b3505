package apiserver

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/drains"
	"github.com/drover-lb/drover/api/routes"
	"github.com/drover-lb/drover/cluster/replica"
	"github.com/drover-lb/drover/controller/server/siteview"
	"github.com/drover-lb/drover/internal/access"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/conf/notifyconf"
	"github.com/drover-lb/drover/internal/notify"
	"github.com/drover-lb/drover/internal/phrase"
)

const (
	// maxSubmitted limits the drains that this director passes to the active one at a time. The others wait here, so that they delay neither
	// other changes nor the requests between directors.
	maxSubmitted = 2
	// queueTimeout limits that wait. Together with the time limit of a change, it is shorter than the time limit of a request.
	queueTimeout = 12 * time.Second
	// maxEventText limits the text of an event, in bytes.
	maxEventText = 1000
)

var errBusy = &admin.Error{Status: http.StatusServiceUnavailable, Code: admin.Busy, Outcome: admin.NotMade,
	Text: "too many other drains are waiting; try again"}

// drainer passes drains to the active director.
type drainer interface {
	Drain(ctx context.Context, c admin.Change, order json.RawMessage) (*admin.Changed, error)
}

// drainOrder is a drain on its way to the active director, which checks the scope of the user against the version that it edits.
type drainOrder struct {
	Drain admin.Drain  `json:"drain"`
	User  *access.User `json:"user,omitempty"`
	// OfSelf replaces Drain for the request of a host about itself.
	//
	// Remnant of 0.10: it would ignore a mere flag, and end the drains of others.
	OfSelf *admin.Drain `json:"of_self,omitempty"`
}

// Lacks implements [routes.Balancer].
func (s *Server) Lacks(string) string {
	if !s.director.Specification.Editable() {
		return NotReplicatedError(s.Config).Error()
	}
	return ""
}

// Drain implements [routes.Balancer].
func (s *Server) Drain(ctx context.Context, q admin.Drain) (*admin.Changed, error) {
	return s.submitDrain(ctx, q, drainOrder{Drain: q, User: access.FromContext(ctx)})
}

// submitDrain passes the order for a request to the active director.
func (s *Server) submitDrain(ctx context.Context, q admin.Drain, o drainOrder) (*admin.Changed, error) {
	select {
	case s.submitted <- struct{}{}:
		defer func() { <-s.submitted }()
	case <-time.After(queueTimeout):
		return nil, errBusy
	case <-ctx.Done():
		return nil, admin.WithNotMade(context.Cause(ctx))
	}
	order, err := json.Marshal(o)
	if err != nil {
		return nil, admin.WithNotMade(err)
	}
	verb := "drain "
	if q.End {
		verb = "undrain "
	}
	ch := admin.Change{Who: q.Who, What: cmp.Or(q.What, strings.TrimSpace(verb+q.Server+" "+q.Service)), IfVersion: q.IfVersion,
		DryRun: q.DryRun, AllowOutage: q.AllowOutage}
	out, err := s.drainer.Drain(ctx, ch, order)
	if err == nil && out.Forwarded && !q.DryRun && !out.Unchanged {
		s.recordForwarded(&q, out)
	}
	if err == nil && routes.Restricted(ctx) != nil {
		out = hideSecrets(ctx, out)
		out.Warnings = nil // they may quote any part of the specification
	}
	return out, err
}

// recordForwarded adds an event for a drain that another director has ordered. That one has its own event, and sends the notification.
func (s *Server) recordForwarded(q *admin.Drain, out *admin.Changed) {
	verb := "started the drain of"
	if q.End {
		verb = "ended the drain of"
	}
	text := fmt.Sprintf("version %s: %s has %s %s", out.Version, q.Who, verb, cmp.Or(strings.Join(out.Servers, ", "), q.Server))
	if q.What != "" {
		text += fmt.Sprintf(", with the message %q", phrase.Line(q.What, replica.MaxWhat))
	}
	s.events.Put(notify.Event{Level: slog.LevelInfo, Kind: notifyconf.Drain, Server: q.Server, Text: phrase.Line(text, maxEventText)}, false)
}

// DrainProgress implements [routes.Balancer].
func (s *Server) DrainProgress(ctx context.Context, t admin.DrainTarget) (*admin.DrainProgress, error) {
	return s.progressOf(ctx, drains.RequestFor(t))
}

func (s *Server) progressOf(ctx context.Context, q drains.Request) (*admin.DrainProgress, error) {
	if err := s.director.Specification.AwaitKnown(ctx); err != nil {
		return nil, err
	}
	u := access.FromContext(ctx)
	written, _ := s.View.Specifications()
	cluster, err := s.View.ClusterWithoutChecks(ctx)
	if err != nil {
		return nil, err
	}
	if err := checkService(u, &q, written, cluster.Members); err != nil {
		return nil, err
	}
	list, err := s.View.ServicesWithoutPools(ctx, siteview.AllPeers)
	if err != nil {
		return nil, err
	}
	progress := q.Progress(written, list, cluster)
	if err := checkProgressScope(u, &progress, written, cluster.Members); err != nil {
		return nil, err
	}
	return progress.Result(func(x *api.Service) bool { return routes.InScope(u, x) }), nil
}
