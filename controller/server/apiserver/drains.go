package apiserver

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/drains"
	"github.com/drover-lb/drover/api/routes"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/api/spec/edit"
	"github.com/drover-lb/drover/cluster/replica"
	"github.com/drover-lb/drover/controller/server/rollout"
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

// drainOrder is a drain on its way to the active director, which checks the scope of the user against the version that it edits.
type drainOrder struct {
	Drain admin.Drain  `json:"drain"`
	User  *access.User `json:"user,omitempty"`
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
	select {
	case s.submitted <- struct{}{}:
		defer func() { <-s.submitted }()
	case <-time.After(queueTimeout):
		return nil, errBusy
	case <-ctx.Done():
		return nil, admin.WithNotMade(context.Cause(ctx))
	}
	order, err := json.Marshal(drainOrder{q, access.FromContext(ctx)})
	if err != nil {
		return nil, admin.WithNotMade(err)
	}
	verb := "drain "
	if q.End {
		verb = "undrain "
	}
	ch := admin.Change{Who: q.Who, What: cmp.Or(q.What, strings.TrimSpace(verb+q.Server+" "+q.Service)), IfVersion: q.IfVersion,
		DryRun: q.DryRun, AllowOutage: q.AllowOutage}
	out, err := s.director.Drains.Change(ctx, ch, order)
	if e, ok := errors.AsType[*admin.Error](err); ok && e.Code == admin.Unsupported {
		out, err = s.drainAtEarlierRelease(ctx, ch, order)
	}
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

// drainAtEarlierRelease edits the specification here, because the active director cannot. It starts again after a conflict.
func (s *Server) drainAtEarlierRelease(ctx context.Context, ch admin.Change, order json.RawMessage) (out *admin.Changed, err error) {
	ch.Who, ch.What = phrase.Line(ch.Who, replica.MaxWho), phrase.Line(ch.What, replica.MaxWhat)
	submit := func() (conflict bool) {
		edited := ch
		edited.IfVersion = "" // the condition must be the version that is edited, and this director may lag behind
		describe, refusal := s.EditDrain(ctx, order, &edited)
		if refusal == nil && ch.IfVersion != "" && ch.IfVersion != edited.IfVersion {
			refusal = admin.Refuse(http.StatusConflict, "version %s is in force, not %s", edited.IfVersion, ch.IfVersion)
		}
		if refusal != nil {
			err = admin.WithNotMade(refusal)
			return false
		}
		out, err = s.Change(ctx, edited, "")
		if err == nil {
			describe(out)
		}
		return rollout.IsConflict(err) && ch.IfVersion == ""
	}
	if !rollout.RepeatConflicts(ctx, submit) {
		return nil, errBusy
	}
	return out, err
}

// EditDrain implements [director.DrainEditor].
func (s *Server) EditDrain(ctx context.Context, order json.RawMessage, ch *admin.Change) (describe func(*admin.Changed), err error) {
	var o drainOrder
	if err := json.Unmarshal(order, &o); err != nil {
		return nil, admin.Refuse(http.StatusBadRequest, "invalid drain: %v", err)
	}
	doc, err := s.knownDocument(ctx)
	if err != nil {
		return nil, err
	}
	if doc.Path != "" && ch.IfVersion != "" && ch.IfVersion != doc.Condition() { // the log does not know the file of a standalone director
		return nil, admin.Refuse(http.StatusConflict, "version %s is in force, not %s", doc.Condition(), ch.IfVersion)
	}
	cluster, err := s.View.ClusterWithoutChecks(ctx)
	if err != nil {
		return nil, err
	}
	q := drains.NewRequest(&o.Drain)
	q.ByNode = s.director.Drains.ByNode()
	how, err := q.Edit(ctx, localState{s}, cluster.Members, doc)
	if err != nil {
		return nil, err
	}
	var effects []drains.Effect
	r, err := edit.Apply([]byte(doc.Content), func(next *spec.Spec) error {
		before := next.Clone()
		if err := editInScope(o.User, &q, how, &before, next, cluster.Members); err != nil {
			return err
		}
		effects = q.Effects(&before, next, cluster.Members)
		return nil
	})
	if _, refused := errors.AsType[*admin.Error](err); err != nil && !refused {
		err = admin.Refuse(http.StatusUnprocessableEntity, "%v", err)
	}
	if err != nil {
		return nil, err
	}
	ch.Content, ch.IfVersion = string(r.Text), cmp.Or(ch.IfVersion, doc.Condition())
	return func(out *admin.Changed) { describeDrain(out, o.User, effects, r) }, nil
}

// describeDrain completes the result of a drain with the effects that u may see, and with the warnings about its edit.
func describeDrain(out *admin.Changed, u *access.User, effects []drains.Effect, r *edit.Result) {
	for _, e := range effects {
		if routes.InScope(u, &api.Service{Name: e.Service, Pool: e.ServicePool}) {
			e.AddTo(out)
		}
	}
	out.Warnings = r.Warnings
	if r.Rewritten {
		out.Warnings = append(out.Warnings, "the specification was rewritten without its comments, because the edit affects its anchors "+
			"or aliases (drover history has the old one)")
	}
}

// localState is the state of a director without the counters of the others, for which it would wait while one of them is failing.
type localState struct{ *Server }

// Services implements [drains.Director], which only needs the members of pools.
func (s localState) Services(ctx context.Context) (*api.Services, error) {
	if !slices.ContainsFunc(s.director.Specification.Written().Spec.Services, func(x spec.Service) bool { return x.Pool != "" }) {
		return new(api.Services), nil
	}
	return s.View.ServicesWithoutPools(ctx, siteview.NoPeers)
}

// DrainProgress implements [routes.Balancer].
func (s *Server) DrainProgress(ctx context.Context, t admin.DrainTarget) (*admin.DrainProgress, error) {
	if err := s.director.Specification.AwaitKnown(ctx); err != nil {
		return nil, err
	}
	q, u := drains.RequestFor(t), access.FromContext(ctx)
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
