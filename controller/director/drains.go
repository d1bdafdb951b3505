package director

import (
	"context"
	"encoding/json"
	"time"

	"github.com/drover-lb/drover/api/directorstatus"
	"github.com/drover-lb/drover/controller/director/internal/changes"
	"github.com/drover-lb/drover/internal/admin"
)

// DrainEditor sets the content of a change to the newest specification with a drain, given by order, and gives the change a condition if it
// has none. The active director calls it while no other change is in progress. describe completes the result of the change.
type DrainEditor func(ctx context.Context, order json.RawMessage, c *admin.Change) (describe func(*admin.Changed), err error)

// Drains starts and ends drains. The active director edits the specification as part of ordering the change, so parallel drains wait for
// each other instead of conflicting.
type Drains struct {
	changes *changes.Sequencer
}

// Change is like [Specification.Change] for a change whose content the [DrainEditor] of the active director derives from order. If that
// director cannot do so, because it is of an earlier release, the error has the code "unsupported".
func (d *Drains) Change(ctx context.Context, c admin.Change, order json.RawMessage) (*admin.Changed, error) {
	return d.changes.Drain(ctx, c, order)
}

// ByNode reports whether all nodes support [spec.Service].DrainedMembers.
func (d *Drains) ByNode() bool { return d.changes.SupportsDrainedMembers() }

// drainAges returns how long the drains that this director counts have lasted, in seconds, by the Unix times at which they were requested.
func drainAges(list []directorstatus.DrainStatus) map[int64]float64 {
	out := make(map[int64]float64)
	for i := range list {
		if d := &list[i]; d.Counted && !d.Asked.IsZero() {
			out[d.Asked.Unix()] = time.Since(d.Since).Seconds()
		}
	}
	return out
}
