package stream

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/cluster"
)

// Each row also shows that no goroutine is left, because synctest would fail otherwise.
func TestTransfer(t *testing.T) {
	for name, tc := range map[string]struct {
		produce, receive time.Duration // for each chunk
		lost             func(response int) bool
		fails, rejects   bool // the producer at the end; the receiver at once
		want             string
	}{
		"plain":                {want: "abc."},
		"a slow sender":        {produce: time.Minute, want: "abc."},
		"a slow receiver":      {receive: idleTimeout - time.Second, want: "abc."},
		"a stalled receiver":   {receive: time.Hour, want: "a!"},
		"lost responses":       {lost: func(n int) bool { return n == 2 || n == 3 }, want: "abc."},
		"the sender is gone":   {lost: func(n int) bool { return n > 1 }, want: "a!"},
		"the sender fails":     {fails: true, want: "ab!"},
		"the receiver rejects": {rejects: true, want: "a!"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var s Server
				failure := map[bool]error{true: errors.New("failed")}
				produce := func(_ context.Context, emit func([]byte) error) ([]byte, error) {
					time.Sleep(tc.produce)
					return []byte("c"), errors.Join(emit([]byte("a")), emit([]byte("b")), failure[tc.fails])
				}
				got, responses := "", 0
				err := Fetch(t.Context(), func(ctx context.Context, c *Cursor) ([]byte, error) {
					b, err := s.Respond(ctx, c, produce)
					responses++
					if err != nil {
						return nil, &cluster.RemoteError{Text: err.Error()}
					}
					return b, failure[tc.lost != nil && tc.lost(responses)]
				}, func(chunk []byte, more bool) error {
					got += string(chunk)
					if !more {
						got += "."
					}
					time.Sleep(tc.receive)
					return failure[tc.rejects]
				})
				if err != nil {
					got += "!"
				}
				synctest.Wait()
				if got != tc.want || len(s.transfers) > 0 {
					t.Errorf("got %q (%v), want %q; %d transfers are left", got, err, tc.want, len(s.transfers))
				}
			})
		})
	}
}
