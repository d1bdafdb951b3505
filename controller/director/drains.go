package director

import (
	"time"

	"github.com/drover-lb/drover/api/directorstatus"
	"github.com/drover-lb/drover/controller/director/internal/changes"
)

// NewDrainer returns the part that starts and ends drains, and serves those that other directors forward; see [changes.DrainEditor].
// Call it once, before the director runs.
func (s *Specification) NewDrainer(edit changes.DrainEditor) *changes.Drainer {
	return changes.NewDrainer(s.changes, edit)
}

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
