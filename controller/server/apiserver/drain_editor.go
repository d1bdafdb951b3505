package apiserver

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/drains"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/api/spec/edit"
	"github.com/drover-lb/drover/controller/server/siteview"
	"github.com/drover-lb/drover/internal/access"
	"github.com/drover-lb/drover/internal/admin"
)

// drainEditor turns drains into changes of the specification, while this director is the active one.
type drainEditor struct {
	documents
	view *siteview.Reader
}

// edit sets the content of a change to the newest specification with a drain; see [director.Specification.NewDrainer].
func (e drainEditor) edit(ctx context.Context, order json.RawMessage, ch *admin.Change) (describe func(*admin.Changed), err error) {
	var o drainOrder
	if err := json.Unmarshal(order, &o); err != nil {
		return nil, admin.Refuse(http.StatusBadRequest, "invalid drain: %v", err)
	}
	doc, err := e.knownDocument(ctx)
	if err != nil {
		return nil, err
	}
	if doc.Path != "" && ch.IfVersion != "" && ch.IfVersion != doc.Condition() { // the log does not know the file of a standalone director
		return nil, admin.Refuse(http.StatusConflict, "version %s is in force, not %s", doc.Condition(), ch.IfVersion)
	}
	cluster, err := e.view.ClusterWithoutChecks(ctx)
	if err != nil {
		return nil, err
	}
	q := drains.NewRequest(cmp.Or(o.OfSelf, &o.Drain))
	q.Self = o.OfSelf != nil
	how, err := q.Edit(ctx, e, cluster.Members, doc)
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
		if u == nil || u.CoversService(e.Service, e.ServicePools...) {
			e.AddTo(out)
		}
	}
	out.Warnings = r.Warnings
	if r.Rewritten {
		out.Warnings = append(out.Warnings, "the specification was rewritten without its comments, because the edit affects its anchors "+
			"or aliases (drover history has the old one)")
	}
}

// Services implements [drains.Director], which only needs the members of pools. It omits the counters of the other directors, for which
// it would wait while one of them is failing.
func (e drainEditor) Services(ctx context.Context) (*api.Services, error) {
	if !slices.ContainsFunc(e.spec.Written().Spec.Services, func(x spec.Service) bool { return x.Pool != "" }) {
		return new(api.Services), nil
	}
	return e.view.ServicesWithoutPools(ctx, siteview.NoPeers)
}

// Parse implements [drains.Director].
func (e drainEditor) Parse(name string, text []byte) (*spec.File, error) {
	return e.spec.Parse(name, text)
}
