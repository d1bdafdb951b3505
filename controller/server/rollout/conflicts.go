package rollout

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/wakeup"
)

const (
	// conflictTimeout limits how long a change is repeated while others change the specification.
	conflictTimeout = 8 * time.Second
	// retryDelay is the minimum delay before a repetition.
	retryDelay = 20 * time.Millisecond
)

// isConflict reports whether a change has failed because the specification was changed in the meantime.
func isConflict(err error) bool {
	e, ok := errors.AsType[*admin.Error](err)
	return ok && e.Conflict()
}

// repeatConflicts calls change until it reports no conflict, or ctx ends. It returns false if the conflicts outlast conflictTimeout.
func repeatConflicts(ctx context.Context, change func() (conflict bool)) bool {
	for end := time.Now().Add(conflictTimeout); change() && wakeup.Sleep(ctx, retryDelay+rand.N(4*retryDelay)); {
		if time.Now().After(end) {
			return false
		}
	}
	return true
}
