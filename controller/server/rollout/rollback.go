package rollout

import (
	"context"
	"net/http"

	"github.com/drover-lb/drover/cluster/replica"
	"github.com/drover-lb/drover/controller/history"
	"github.com/drover-lb/drover/internal/admin"
)

// Rollback restores a version, or undoes the latest change. It does not wait for nodes. The rollback to a version is planned again if
// drains have changed the specification in the meantime.
func (r *Rollout) Rollback(ctx context.Context, q admin.Revert) (out *admin.Changed, err error) {
	repeatConflicts(ctx, func() bool {
		out, err = r.rollBack(ctx, &q)
		return isConflict(err) && q.Version != "" && q.IfVersion == ""
	})
	return out, err
}

func (r *Rollout) rollBack(ctx context.Context, q *admin.Revert) (*admin.Changed, error) {
	log := r.o.Specification.Log()
	plan, err := r.planRollback(log, q)
	if err != nil {
		return nil, admin.WithNotMade(err)
	}
	ch := admin.Change{Who: q.Who, What: q.What, IfVersion: q.IfVersion, DryRun: q.DryRun, Force: q.Force, AllowOutage: q.AllowOutage}
	if err := checkCondition(log, &plan, &ch, q.Version == ""); err != nil {
		return nil, admin.WithNotMade(err)
	}
	if plan.AlreadyUndone {
		head, _ := log.Head()
		return &admin.Changed{Version: head.Change.String(), Unchanged: true, Stored: []string{}, AlreadyUndone: true,
			Applied: originOf(plan.Undone)}, nil
	}
	return r.submit(ctx, &plan, ch)
}

func originOf(e replica.Entry) *admin.Origin {
	return &admin.Origin{Version: e.Change.String(), Who: e.Who, When: e.Time(), What: history.ParseNote(e.What).String()}
}

// checkCondition makes a change conditional on the newest version of log if its plan depends on that. A condition of the user must then
// refer to the same version.
func checkCondition(log replica.Log, plan *history.Rollback, ch *admin.Change, latest bool) error {
	if !plan.Exact && !latest {
		return nil
	}
	if ch.IfVersion == "" {
		head, _ := log.Head()
		ch.IfVersion = head.Change.String()
		return nil
	}
	v, err := replica.ParseVersion(ch.IfVersion)
	if err != nil {
		return nil //nolint:nilerr // the active director reports it
	}
	if err := log.CheckBase(v); err != nil {
		return admin.Refuse(http.StatusConflict, "%s", history.Printable(err.Error()))
	}
	return nil
}

func (r *Rollout) planRollback(log replica.Log, q *admin.Revert) (plan history.Rollback, err error) {
	lineage := r.lineage(log)
	if q.Version == "" {
		plan, err = lineage.Latest()
	} else {
		var to replica.Entry
		to, err = restorable(log, q)
		if err != nil {
			return plan, err
		}
		plan, err = lineage.Restore(to, q.KeepDrains)
	}
	if err != nil {
		return plan, admin.Refuse(http.StatusUnprocessableEntity, "%v", err)
	}
	return plan, nil
}

func (r *Rollout) lineage(log replica.Log) *history.Lineage {
	return history.NewLineage(log, r.o.Specification.Parse)
}

// restorable returns the version that a request names.
func restorable(log replica.Log, q *admin.Revert) (replica.Entry, error) {
	v, err := replica.ParseVersion(q.Version)
	if err != nil {
		return replica.Entry{}, admin.Refuse(http.StatusBadRequest, "%v", err)
	}
	to, err := log.Get(v)
	if err != nil {
		return to, admin.Refuse(http.StatusNotFound, "%v", err)
	}
	if log.Outcome(to.Change) == replica.Discarded && !q.Force {
		return to, admin.Refuse(http.StatusBadRequest, "version %v was discarded; --force applies it nevertheless", to.Change)
	}
	return to, nil
}

// submit makes the change of a rollback, and adds its description to the result.
func (r *Rollout) submit(ctx context.Context, plan *history.Rollback, ch admin.Change) (*admin.Changed, error) {
	ch.Content, ch.KeepDrains = string(plan.Content), plan.KeepDrains
	if !plan.Restored.IsZero() {
		ch.Restores = plan.Restored.String()
	}
	out, err := r.o.Specification.Submit(ctx, "", ch, "")
	if err != nil {
		return nil, err
	}
	e := plan.Undone
	applied := originOf(e)
	out.Restored = ch.Restores
	if plan.Restored.IsZero() || plan.Restored == e.Change {
		out.Applied = applied
	} else {
		out.Undone = applied
	}
	return out, nil
}
