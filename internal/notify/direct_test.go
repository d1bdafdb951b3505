package notify

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/internal/conf/notifyconf"
)

func TestEventsForOneSink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var works atomic.Bool
		pager, other := &fake{answer: func(context.Context, []*Event) error {
			if !works.Load() {
				return errors.New("no route")
			}
			return nil
		}}, new(fake)
		accepted := make(chan string, 10)
		incidents := func(s *notifyconf.Sink) { s.Events = []string{notifyconf.Incident} }
		w := start(t, Options{Finished: func(name string, e *Event, _ Outcome) { accepted <- name + " " + e.Text }},
			map[string]*fake{"pager": pager, "other": other, "log": new(fake)},
			plainSink("pager", incidents), plainSink("other", incidents), plainSink("log", func(*notifyconf.Sink) {}))
		defer w.stop()
		if got := slices.Sorted(maps.Keys(w.Subscribers(notifyconf.Incident))); !slices.Equal(got, []string{"other", "pager"}) {
			t.Errorf("the subscribers are %v", got)
		}
		for _, text := range []string{"relayed", "kept"} {
			w.AddTo("pager", Event{Kind: notifyconf.Incident, Text: text, Time: time.Now()})
		}
		time.Sleep(10 * time.Minute)
		w.Retain("pager", func(e *Event) bool { return e.Text == "kept" })
		works.Store(true)
		repaired := time.Now()
		if got := <-accepted; got != "pager kept" || time.Since(repaired) > 30*time.Second || other.taken() != "" {
			t.Errorf("got %q after %s, and the other sink %q", got, time.Since(repaired), other.taken())
		}

		works.Store(false)
		w.AddTo("pager", Event{Kind: notifyconf.Incident, Time: time.Now()})
		time.Sleep(time.Minute)
		w.Retain("pager", func(*Event) bool { return false })
		time.Sleep(time.Minute)
		if st := w.Status()[0]; st.Failing.IsZero() || st.Queued > 0 || st.Dropped > 0 {
			t.Errorf("after another director has delivered its events, the sink has %+v", st)
		}
		works.Store(true)
		if _, err := w.Test(t.Context(), "pager", Event{}); err != nil || !w.Status()[0].Failing.IsZero() {
			t.Errorf("after a test (%v), the sink has %+v", err, w.Status()[0])
		}
	})
}
