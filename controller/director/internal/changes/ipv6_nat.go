package changes

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/nat"
	"github.com/drover-lb/drover/internal/admin"
)

// The other directors announce their settings every two seconds, and the operator may just have changed them.
const announcementPolls, announcementPause = 12, 250 * time.Millisecond

// rejectUnforwardedNAT rejects a change that introduces NAT for IPv6 while a live director could not forward its replies.
func (s *Sequencer) rejectUnforwardedNAT(ctx context.Context, old, next *spec.Spec) error {
	if !nat.AddsIPv6(old, next) {
		return nil
	}
	for polls := announcementPolls; ; polls-- {
		missing := map[string][]string{s.o.Settings.Name: s.o.MissingForNAT6()}
		for name, d := range s.o.Peers.Others() {
			missing[name] = d.MissingForNAT6
		}
		var errs []error
		for _, name := range slices.Sorted(maps.Keys(missing)) {
			if len(missing[name]) > 0 {
				errs = append(errs, nat.Refusal(name, missing[name]))
			}
		}
		if len(errs) == 0 {
			return nil
		}
		if polls == 0 || len(missing[s.o.Settings.Name]) > 0 {
			return admin.Refuse(http.StatusBadRequest, "%v", errors.Join(errs...))
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(announcementPause):
		}
	}
}
