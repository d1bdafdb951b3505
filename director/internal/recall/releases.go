package recall

import (
	"context"
	"slices"
	"time"
)

// vacancyInterval is how often the suppression of resets is renewed. It must be well below handover.OverlapFor.
const vacancyInterval = time.Second

// followVacancies suppresses resets for the groups that this director has released and no other one holds, until ctx ends. Clients send to
// this host until a successor announces the VIPs. If it is also a real server, it would reset the connections of the other servers.
func (r *Recall) followVacancies(ctx context.Context, t Table) {
	for sleep(ctx, vacancyInterval) {
		for _, group := range r.vacant() {
			t.SuppressResets(group)
		}
	}
}

// vacant returns the groups that this director has released, and that no other live director announces as its own.
func (r *Recall) vacant() (groups []string) {
	r.mu.Lock()
	for group, h := range r.groups {
		if !h.until.IsZero() {
			groups = append(groups, group)
		}
	}
	r.mu.Unlock()
	if len(groups) == 0 {
		return nil
	}
	for name, d := range r.o.Directors() {
		groups = slices.DeleteFunc(groups, func(group string) bool { return name != r.o.Name && slices.Contains(d.Active, group) })
	}
	return groups
}
