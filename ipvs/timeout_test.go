package ipvs

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

// A blocked call returns at its deadline, or else according to the client's timeout, which is one second here.
func TestBlockedCallTimesOut(t *testing.T) {
	for name, tc := range map[string]struct {
		queued    bool // an earlier call is blocked
		exchanges int
		deadline  time.Duration
		want      time.Duration
	}{
		"while connecting":            {want: time.Second},
		"in an exchange":              {exchanges: 1, want: 2 * time.Second},
		"after another call":          {queued: true, want: time.Second},
		"earlier deadline":            {exchanges: 1, deadline: time.Millisecond, want: time.Millisecond},
		"later deadline":              {exchanges: 1, deadline: time.Minute, want: time.Minute},
		"deadline after another call": {queued: true, deadline: time.Minute, want: time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := &Client{timeout: time.Second, token: make(chan struct{}, 1)}
				if tc.queued {
					c.token <- struct{}{}
				}
				ctx, begin := t.Context(), time.Now()
				if tc.deadline > 0 {
					var cancel context.CancelFunc
					ctx, cancel = context.WithTimeout(ctx, tc.deadline)
					defer cancel()
				}
				err := c.run(ctx, func(op *operation) error {
					op.progress.Add(int64(tc.exchanges))
					<-t.Context().Done()
					return nil
				})
				if took := time.Since(begin); took != tc.want || !errors.Is(err, ErrTimeout) {
					t.Errorf("got %v after %v, want a timeout after %v", err, took, tc.want)
				}
			})
		})
	}
}
