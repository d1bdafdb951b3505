package connrecovery

import (
	"context"
	"slices"
	"time"

	"github.com/drover-lb/drover/internal/wakeup"
)

// vacancyInterval is how often the suppression of resets is renewed. It must be well below handover.OverlapFor.
const vacancyInterval = time.Second

// followVacancies suppresses resets for the groups that no director holds, until ctx ends. Clients send to the last holder until a
// successor announces the VIPs, also after that host has rebooted. If it is also a real server, it would reset the others' connections.
func (r *Recall) followVacancies(ctx context.Context, t Table) {
	for wakeup.Sleep(ctx, wakeup.Aligned(vacancyInterval)) {
		for _, group := range r.vacant() {
			t.SuppressResets(group)
		}
	}
}

// vacant returns the groups that this director does not hold, and that no other live director announces as its own.
func (r *Recall) vacant() []string {
	held := r.held()
	groups := slices.DeleteFunc(slices.Clone(r.o.Groups), func(group string) bool { return !held[group].IsZero() })
	if len(groups) == 0 {
		return nil
	}
	for name, d := range r.o.Directors() {
		groups = slices.DeleteFunc(groups, func(group string) bool { return name != r.o.Name && slices.Contains(d.Active, group) })
	}
	return groups
}
