package main

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/controller/speaker"
)

// hangingSessions stop responding at some time.
type hangingSessions struct {
	speaker.Sessions
	at time.Time
}

func (s hangingSessions) Peers(ctx context.Context) ([]speaker.PeerStatus, error) {
	if time.Now().After(s.at) {
		<-ctx.Done()
	}
	return nil, ctx.Err()
}

func TestHungSessionsStopTheWatchdog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		fed := 0
		feedWatchdog(ctx, hangingSessions{at: time.Now().Add(3 * time.Second)}, time.Second, func() { fed++ })
		if fed != 3 {
			t.Errorf("the watchdog was notified %d times in 3 s", fed)
		}
	})
}
