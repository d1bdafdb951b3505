package notify

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/internal/conf/notifyconf"
	"github.com/drover-lb/drover/internal/testutil/polltest"
	"github.com/drover-lb/drover/internal/testutil/runtest"
)

// The sink is reachable again after a minute, and the director learns a little later whether another one has served.
func TestRetryDropsOutdatedEvents(t *testing.T) {
	for _, tc := range []struct {
		served bool
		want   string
	}{
		{true, "role end"},
		{false, "role verdict open end"},
	} {
		synctest.Test(t, func(t *testing.T) {
			repaired := time.Now().Add(time.Minute)
			var reached atomic.Int64
			f := &fake{answer: func(context.Context, []*Event) error {
				if time.Now().Before(repaired) {
					return errors.New("no route")
				}
				reached.CompareAndSwap(0, time.Now().UnixNano())
				return nil
			}}
			outdated := func(_ context.Context, e *Event) (bool, bool) {
				if e.Kind == notifyconf.Role || e.State == Resolved {
					return false, true
				}
				known := reached.Load() != 0 && time.Since(time.Unix(0, reached.Load())) > 2*time.Second
				return known && tc.served, known
			}
			w := start(t, Options{Outdated: outdated}, map[string]*fake{"a": f}, plainSink("a", func(s *notifyconf.Sink) {
				s.Events, s.Level, s.Webhook, s.Script = append(s.Events, notifyconf.Incident), slog.LevelWarn, nil, &notifyconf.Script{}
			}))
			w.Add(Event{Kind: notifyconf.Role, Level: slog.LevelWarn, Text: "role", Time: time.Now()})
			w.Add(Event{Kind: notifyconf.Verdict, Level: slog.LevelError, Text: "verdict", Time: time.Now()})
			w.Add(Event{Kind: notifyconf.Incident, Level: slog.LevelError, Key: "k", State: Open, Text: "open", Time: time.Now()})
			time.Sleep(30 * time.Second)
			w.Add(Event{Kind: notifyconf.Incident, Peak: slog.LevelError, Key: "k", State: Resolved, Text: "end", Time: time.Now()})
			time.Sleep(5 * time.Minute)
			if got := f.taken(); got != tc.want || w.Status()[0].Dropped > 0 {
				t.Errorf("got %q, want %q; %+v", got, tc.want, w.Status())
			}
			w.stop()
		})
	}
}

// During an outage, a director may never learn whether another one serves.
func TestOnlyARequeuedEventWaitsAtAFailingSink(t *testing.T) {
	for requeued, want := range map[bool]time.Duration{false: 0, true: maxDoubt} {
		synctest.Test(t, func(t *testing.T) {
			attempts := make(chan time.Time, 2)
			f := &fake{answer: func(context.Context, []*Event) error {
				attempts <- time.Now()
				return &unconfirmedError{errors.New("exit status 1")}
			}}
			unknown := func(context.Context, *Event) (bool, bool) { return false, false }
			w := start(t, Options{Outdated: unknown}, map[string]*fake{"a": f}, plainSink("a", func(s *notifyconf.Sink) {
				s.Events, s.Webhook, s.Script = append(s.Events, notifyconf.Incident), nil, &notifyconf.Script{}
			}))
			w.Add(Event{Kind: notifyconf.Incident, Level: slog.LevelError, Time: time.Now()})
			<-attempts
			time.Sleep(time.Minute)
			queued := time.Now()
			w.Add(Event{Kind: notifyconf.Incident, Level: slog.LevelError, Time: queued, Requeued: requeued})
			if got := (<-attempts).Sub(queued); got != want {
				t.Errorf("requeued %t: the attempt came after %s, want %s", requeued, got, want)
			}
			w.stop()
		})
	}
}

// A retry can connect before the director has contact with its cluster.
func TestWebhookRechecksOnceItIsConnected(t *testing.T) {
	var connections, requests atomic.Int32
	srv := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		requests.Add(1)
		w.Header().Set("Connection", "close")
		w.WriteHeader(http.StatusBadGateway)
	}))
	srv.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateNew {
			connections.Add(1)
		}
	}
	srv.Start()
	defer srv.Close()
	n, err := New(Options{Outdated: func(context.Context, *Event) (bool, bool) {
		known := connections.Load() > 1
		return known, known
	}})
	if err != nil {
		t.Fatal(err)
	}
	n.Set([]notifyconf.Sink{plainSink("a", func(s *notifyconf.Sink) { s.Webhook.URL = srv.URL })})
	runtest.Start(t, n.Run)
	n.Add(Event{Kind: notifyconf.Verdict, Time: time.Now()})
	polltest.Until(t, "the event is dropped", func() bool { return requests.Load() > 0 && n.Status()[0].Queued == 0 })
	if requests.Load() != 1 {
		t.Errorf("the event was sent %d times", requests.Load())
	}
	if st := n.Status()[0]; !st.Failing.IsZero() {
		t.Errorf("the sink still counts as failing: %+v", st)
	}
}
