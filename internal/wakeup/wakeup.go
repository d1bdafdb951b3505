// Package wakeup wakes goroutines: by a signal over a channel of capacity one, or after a delay.
package wakeup

import (
	"context"
	"time"
)

// Sleep waits for d or the end of ctx, and reports whether ctx is still active.
func Sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// Signal wakes the goroutine that receives from c. One signal is enough for everything that happens before it looks, so a second one is dropped.
func Signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
