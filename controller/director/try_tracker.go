package director

import (
	"context"

	"github.com/drover-lb/drover/controller/director/internal/tracker"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
)

// TryTracker runs a tracker as a director does, until it passes or counts as failing. otherRole is set if the failure only reports that
// this host has another role.
func TryTracker(ctx context.Context, t *clusterconf.Tracker) (otherRole bool, err error) {
	return tracker.Try(ctx, t)
}
