package page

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
	"github.com/drover-lb/drover/api/routes"
	"github.com/drover-lb/drover/api/web"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/access"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/conf/notifyconf"
	"github.com/drover-lb/drover/internal/phrase"
)

// changeRequest is a change requested on the page.
type changeRequest struct {
	Op      string `json:"op"`      // drain, undrain, promote or rollback
	Do      string `json:"do"`      // the name of Op on a distributor's page
	Service string `json:"service"` // of a drain; "" for all services with the server
	Server  string `json:"server"`
	Node    string `json:"node"`    // to promote
	Version string `json:"version"` // to restore
	Undo    string `json:"undo"`    // the newest version; if it is set, the latest change is undone instead
	// DryRun returns the effects of the change without making it.
	DryRun    bool   `json:"try"`
	IfVersion string `json:"if_version"` // version of the specification for which the effects were returned
}

// changer makes the changes that users request on the page.
type changer struct {
	director pageDirector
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
	default:
		err = admin.Refuse(http.StatusBadRequest, "%q is not one of: drain, undrain, promote, rollback", w.Op)
	}
	var known *admin.Error
	if errors.As(err, &known) && known.Outcome == admin.Unknown {
		return nil, unknownOutcome{known}
	}
	if errors.As(err, &known) && known.Conflict() {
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

// unknownOutcome is the error of a change that may have been made.
type unknownOutcome struct{ cause *admin.Error }

func (e unknownOutcome) Error() string { return e.cause.Text }

func (e unknownOutcome) Unwrap() []error { return []error{e.cause, web.ErrOutcomeUnknown} }

// promote makes a director the active one for all groups.
func (p *changer) promote(ctx context.Context, who string, w *changeRequest) (*routes.PageResult, error) {
	c, err := p.director.LocalCluster(ctx)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(c.Members, func(m api.Member) bool { return m.Name == w.Node && m.Role == "director" })
	if i < 0 {
		return nil, admin.Refuse(http.StatusNotFound, "there is no director %q", w.Node)
	}
	if !w.DryRun {
		p.director.AddEvent(slog.LevelInfo, notifyconf.Handover, fmt.Sprintf("%s promotes %s on the page", who, w.Node))
		if err := p.director.Handover(ctx, gossip.Handover{To: w.Node, Why: who + ", on the page"}); err != nil {
			return nil, err
		}
		return &routes.PageResult{Effects: []string{w.Node + " is active."}}, nil
	}
	out := &routes.PageResult{Title: fmt.Sprintf("Make %s the active director?", w.Node), Button: "Promote " + w.Node}
	for _, text := range p.director.Reversals(gossip.Handover{To: w.Node}) {
		out.Effects = append(out.Effects, "WARNING: "+text+".")
	}
	for _, g := range c.Groups {
		if g.Active == w.Node {
			continue
		}
		out.Effects = append(out.Effects, fmt.Sprintf("%s moves from %s to %s within a second.",
			cmp.Or(phrase.List(g.VIPs, 8), "Group "+g.Name), cmp.Or(g.Active, "nobody"), w.Node))
		if best := cmp.Or(g.Successors...); best != "" && best != w.Node {
			out.Effects = append(out.Effects, fmt.Sprintf("The preferred successor for group %s is %s.", g.Name, best))
		}
	}
	if m := &c.Members[i]; m.Behind || m.Incomplete != nil && m.Incomplete.AtRisk > 0 {
		out.Effects = append(out.Effects, fmt.Sprintf("%s HAS NOT SYNCHRONISED ALL CONNECTIONS: the missing ones would break. Synchronisation takes a few minutes.", w.Node))
	} else {
		out.Effects = append(out.Effects, "Connections continue on the same real servers.")
	}
	return out, nil
}

// rollback restores an earlier specification or undoes the latest change, as drover rollback does.
func (p *changer) rollback(ctx context.Context, who string, w *changeRequest) (*routes.PageResult, error) {
	history, err := p.director.History(ctx)
	if err != nil {
		return nil, err
	}
	history = api.Lineage(history)
	index := func(version string) int {
		return slices.IndexFunc(history, func(e api.Entry) bool { return e.Version == version })
	}
	if index(w.Version) <= 0 {
		return nil, admin.Refuse(http.StatusNotFound, "%q is not an earlier version", w.Version)
	}
	q := admin.Revert{Version: w.Version, Who: who, IfVersion: cmp.Or(w.IfVersion, history[0].Version), DryRun: w.DryRun}
	if w.Undo != "" {
		q.Version, q.IfVersion = "", cmp.Or(w.IfVersion, w.Undo)
	}
	done, err := p.director.RollBack(ctx, q)
	if err != nil {
		return nil, err
	}
	if done.AlreadyUndone {
		return nil, admin.Refuse(http.StatusUnprocessableEntity, "a verification has already undone the last change")
	}
	if !w.DryRun {
		return routes.PageResultOf(done), nil
	}
	return describeRollback(history, index(done.Restored), done), nil
}

// describeRollback describes the dry run of a rollback to history[at]; at is -1 if it only ends a drain.
func describeRollback(history []api.Entry, at int, done *admin.Changed) *routes.PageResult {
	out := &routes.PageResult{Title: "Roll back the last change?", Button: "Roll back", Version: history[0].Version,
		Plan: routes.PlanText(done)}
	undone := slices.DeleteFunc(slices.Clone(history[:max(at, 0)]), func(e api.Entry) bool { return e.Drain })
	if len(undone) > 1 {
		out.Title = fmt.Sprintf("Roll back the last %d changes?", len(undone))
	}
	const most = 10
	for _, e := range undone[:min(len(undone), most)] {
		out.Effects = append(out.Effects, fmt.Sprintf("%s: %s, by %s, will no longer be in force.", e.Version,
			cmp.Or(e.Description, e.What, "a change"), cmp.Or(e.Who, "somebody")))
	}
	if len(undone) > most {
		out.Effects = append(out.Effects, fmt.Sprintf("The same applies to %d earlier changes.", len(undone)-most))
	}
	if len(done.EndedDrains) > 0 {
		out.Effects = append(out.Effects, fmt.Sprintf("The drain of %s will end.", strings.Join(done.EndedDrains, ", ")))
	}
	for _, text := range done.Outages {
		out.Effects = append(out.Effects, "WARNING: "+text+".")
	}
	if at >= 0 {
		out.Effects = append(out.Effects, fmt.Sprintf("VIPs and services return to their state of %s. Drains that have ended do not restart. "+
			"The rollback is a change itself, which can be rolled back.", history[at].When.Format(time.DateTime)))
	}
	return out
}
