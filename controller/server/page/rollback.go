package page

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/routes"
	"github.com/drover-lb/drover/internal/admin"
)

// rollback restores an earlier specification, or undoes one change.
func (p *changer) rollback(ctx context.Context, who string, w *changeRequest) (*routes.PageResult, error) {
	history, err := p.director.History(ctx)
	if err != nil {
		return nil, err
	}
	history = api.Lineage(history)
	at, err := rollbackTarget(history, w)
	if err != nil {
		return nil, err
	}
	done, err := p.director.RollBack(ctx, admin.Revert{Version: history[at].Version, KeepDrains: w.Undo != "", Who: who,
		IfVersion: cmp.Or(w.IfVersion, history[0].Version), DryRun: w.DryRun})
	if err != nil {
		return nil, err
	}
	if !w.DryRun {
		return routes.PageResultOf(done), nil
	}
	return describeRollback(history, at, done), nil
}

// rollbackTarget returns the index of the version that a request restores. It rejects the entries of drains, because a rollback never
// restarts a drain.
func rollbackTarget(history []api.Entry, w *changeRequest) (int, error) {
	version, applied := cmp.Or(w.Undo, w.Version), func(e api.Entry) bool { return !e.Drain }
	i := slices.IndexFunc(history, func(e api.Entry) bool { return e.Version == version })
	switch {
	case i >= 0 && history[i].Drain:
		return 0, admin.Refuse(http.StatusUnprocessableEntity, "version %s only changes drains: drain or undrain the server instead", version)
	case w.Undo == "" && i <= 0:
		return 0, admin.Refuse(http.StatusNotFound, "%q is not an earlier version", version)
	case w.Undo == "":
		return i, nil
	case i < 0 || i != slices.IndexFunc(history, applied):
		return 0, admin.Refuse(http.StatusConflict, "%q is not the latest change", version)
	}
	earlier := slices.IndexFunc(history[i+1:], applied)
	if earlier < 0 {
		return 0, admin.Refuse(http.StatusUnprocessableEntity, "the history has no version before %s", version)
	}
	return i + 1 + earlier, nil
}

// describeRollback describes the dry run of a rollback to history[at].
func describeRollback(history []api.Entry, at int, done *admin.Changed) *routes.PageResult {
	out := &routes.PageResult{Title: "Roll back the last change?", Button: "Roll back", Version: history[0].Version,
		Plan: routes.PlanText(done)}
	undone := slices.DeleteFunc(slices.Clone(history[:at]), func(e api.Entry) bool { return e.Drain })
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
	out.Effects = append(out.Effects, fmt.Sprintf("VIPs and services return to their state of version %s. Drains that have ended do not "+
		"restart. The rollback is a change itself, which can be rolled back.", history[at].Version))
	return out
}
