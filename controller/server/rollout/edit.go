package rollout

import (
	"context"

	"github.com/drover-lb/drover/internal/admin"
)

// ApplyEdit is like [Rollout.Apply] for a change that derive computes from the specification in force, with that version as its condition.
// With repeat, it derives the change again if another one has come first.
func (r *Rollout) ApplyEdit(ctx context.Context, derive func() (admin.Change, error), repeat, private bool) (
	out *admin.Changed, err error) {
	repeatConflicts(ctx, func() bool {
		var ch admin.Change
		ch, err = derive()
		if err != nil {
			return false
		}
		out, err = r.Apply(ctx, ch, private)
		return repeat && isConflict(err)
	})
	return out, err
}
