package tracker

import (
	"context"
	"time"

	"github.com/drover-lb/drover/internal/conf/clusterconf"
)

// Try runs a tracker until it passes, or has failed as often as it may. otherRole is set if the failure only reports another role.
func Try(ctx context.Context, t *clusterconf.Tracker) (otherRole bool, err error) {
	for run := 1; ; run++ {
		err = runOnce(ctx, t)
		if err == nil || run >= t.Fall {
			return t.SelectsRole && declined(err), err
		}
		select {
		case <-ctx.Done():
			return false, err
		case <-time.After(t.Every):
		}
	}
}
