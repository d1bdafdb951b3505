package web

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// The state of many services is read less often than that of few, but immediately after an event.
func TestEventsUpdateLargeParts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var events, read atomic.Int32
		f := newFeed(nil, []Part{
			{Name: "services", Get: func(context.Context) (any, error) {
				read.Add(1)
				return strings.Repeat("x", 300<<10), nil
			}},
			{Name: "events", Urgent: true, Get: func(context.Context) (any, error) { return events.Load(), nil }},
		})
		f.viewers = 1
		ctx, stop := context.WithCancel(t.Context())
		var all sync.WaitGroup
		f.start(ctx, &all)
		time.Sleep(1500 * time.Millisecond)
		before := read.Load()
		events.Add(1)
		time.Sleep(time.Second)
		if got := read.Load() - before; got != 1 {
			t.Errorf("the services were read %d times in the second after an event, want once", got)
		}
		time.Sleep(6 * time.Second)
		if got := read.Load() - before; got != 3 {
			t.Errorf("the services were read %d times in 7 s, want 3", got)
		}
		stop()
		all.Wait()
	})
}

// A series of events, for example during an outage, must not make the daemon read its complete state without a pause.
func TestFrequentEventsAreReadOncePerSecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var read atomic.Int32
		f := newFeed(nil, []Part{
			{Name: "services", Get: func(context.Context) (any, error) { return read.Add(1), nil }},
			{Name: "events", Urgent: true, Get: func(context.Context) (any, error) {
				time.Sleep(time.Millisecond)
				return time.Now(), nil // a new event for each request
			}},
		})
		f.viewers = 1
		ctx, stop := context.WithCancel(t.Context())
		var all sync.WaitGroup
		f.start(ctx, &all)
		time.Sleep(10 * time.Second)
		if got := read.Load(); got > 21 {
			t.Errorf("the services were read %d times in 10 s, want at most twice per second", got)
		}
		stop()
		all.Wait()
	})
}

// The last state of a part that hangs must not stay on the page, even if the part ignores its context.
func TestOverduePartFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		states := make(chan string, 1)
		f := newFeed(nil, []Part{{Name: "verdict", Get: func(context.Context) (any, error) { return <-states, nil }}})
		f.viewers = 1
		ctx, stop := context.WithCancel(t.Context())
		var all sync.WaitGroup
		expect := func(want string) {
			t.Helper()
			synctest.Wait()
			f.mu.Lock()
			defer f.mu.Unlock()
			if got := string(f.latest[0]); !strings.Contains(got, want) {
				t.Errorf("the part is %s, want %s", got, want)
			}
		}
		states <- "healthy"
		f.start(ctx, &all)
		expect("healthy")
		time.Sleep(feedEvery + overdue)
		expect(`"no_answer":"no response within 8 s"`)
		states <- "degraded"
		expect("degraded")
		stop()
		all.Wait()
	})
}
