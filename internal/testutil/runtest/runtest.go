// Package runtest runs components that need a context while a test uses them.
package runtest

import (
	"context"
	"sync"
	"testing"
)

// Start calls run, which must return when its context ends. The returned function ends it, waits for it, and fails the test if run
// returned an error. It is also called at the end of the test.
func Start[F func(context.Context) | func(context.Context) error](t testing.TB, run F) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() {
		switch run := any(run).(type) {
		case func(context.Context) error:
			ended <- run(ctx)
		case func(context.Context):
			run(ctx)
			ended <- nil
		}
	}()
	stop = sync.OnceFunc(func() {
		t.Helper()
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(stop)
	return stop
}
