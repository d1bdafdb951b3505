package page

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net/http"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/routes"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/access"
	"github.com/drover-lb/drover/internal/admin"
)

// changeRequest is a change requested on the page.
type changeRequest struct {
	Op      string `json:"op"`      // drain, undrain, promote, rollback, ban or unban
	Do      string `json:"do"`      // the name of Op on a distributor's page
	Service string `json:"service"` // of a drain; "" for all services with the server
	Server  string `json:"server"`
	Node    string `json:"node"`    // to promote
	Version string `json:"version"` // to restore
	Undo    string `json:"undo"`    // the latest change other than a drain, to undo it instead
	Prefix  string `json:"prefix"`  // to ban or unban
	List    string `json:"list"`    // to unban instead
	// DryRun returns the effects of the change without making it.
	DryRun    bool   `json:"try"`
	IfVersion string `json:"if_version"` // version of the specification for which the effects were returned
}

// changer makes the changes that users request on the page.
type changer struct {
	director pageDirector
	bans     banner
	log      *slog.Logger
}

// pageDirector has the methods of a director that changes need.
type pageDirector interface {
	routes.Balancer
	History(ctx context.Context) ([]api.Entry, error)
	RollBack(ctx context.Context, q admin.Revert) (*admin.Changed, error)
	LocalCluster(ctx context.Context) (*api.Cluster, error)
	Handover(ctx context.Context, h gossip.Handover) error
	Reversals(gossip.Handover) []string
	AddEvent(level slog.Level, kind, text string)
}

// change implements Change of [web.Options].
func (p *changer) change(ctx context.Context, who string, request json.RawMessage) (any, error) {
	var w changeRequest
	if err := json.Unmarshal(request, &w); err != nil {
		return nil, admin.Refuse(http.StatusBadRequest, "invalid request body: %v", err)
	}
	w.Op = cmp.Or(w.Op, w.Do)
	access.AuditDryRun(ctx, w.DryRun)
	var out *routes.PageResult
	var err error
	switch w.Op {
	case "drain", "undrain":
		out, err = routes.DrainFromPage(ctx, p.director, who, request)
	case "promote":
		out, err = p.promote(ctx, who, &w)
	case "rollback":
		out, err = p.rollback(ctx, who, &w)
	case "ban":
		out, err = p.ban(ctx, who, &w)
	case "unban":
		out, err = p.unban(ctx, who, &w)
	default:
		err = admin.Refuse(http.StatusBadRequest, "%q is not one of: drain, undrain, promote, rollback, ban, unban", w.Op)
	}
	if known, ok := errors.AsType[*admin.Error](err); ok && known.Outcome != admin.Unknown && known.Conflict() {
		return nil, admin.Refuse(known.Status, "The specification has been changed meanwhile, so nothing was done: %s", known.Text)
	}
	if err != nil {
		return nil, err
	}
	if !w.DryRun {
		p.log.Info("changed from the page", "who", who, "op", w.Op, "service", w.Service, "server", w.Server, "node", w.Node, "version", w.Version)
	}
	return out, nil
}
