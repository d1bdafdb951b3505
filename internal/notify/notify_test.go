package notify

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/drover-lb/drover/internal/conf/notifyconf"
	"github.com/drover-lb/drover/internal/phrase"
	"github.com/drover-lb/drover/internal/testutil/logtest"
	"github.com/drover-lb/drover/internal/testutil/runtest"
)

// fake is a sender with the responses of a test.
type fake struct {
	batch  int
	answer func(ctx context.Context, list []*Event) error // nil: accepts everything

	mu   sync.Mutex
	got  []string // texts of the accepted events
	when []time.Time
}

func (f *fake) most() int { return max(f.batch, 1) }

func (f *fake) reply() string { return "fine" }

func (f *fake) send(ctx context.Context, list []*Event) error {
	f.mu.Lock()
	f.when = append(f.when, time.Now())
	f.mu.Unlock()
	if f.answer != nil {
		if err := f.answer(ctx, list); err != nil {
			return err
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	texts := make([]string, len(list))
	for i, e := range list {
		texts[i] = e.Text
	}
	f.got = append(f.got, strings.Join(texts, "+"))
	return nil
}

func (f *fake) taken() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return strings.Join(f.got, " ")
}

func (f *fake) tries() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.when)
}

// world is a notifier with fake sinks.
type world struct {
	*Notifier
	t       *testing.T
	log     logtest.Buffer
	mu      sync.Mutex
	trouble []string
	stop    context.CancelFunc
}

func (w *world) troubles() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return strings.Join(w.trouble, "\n")
}

func plainSink(name string, change func(*notifyconf.Sink)) notifyconf.Sink {
	s := notifyconf.Sink{Name: name, Events: notifyconf.DefaultKinds(), Timeout: notifyconf.DefaultTimeout,
		RetryFor: notifyconf.DefaultRetryFor, Webhook: &notifyconf.Webhook{URL: "http://127.0.0.1:1/"}}
	if change != nil {
		change(&s)
	}
	return s
}

// start runs a notifier in the synctest bubble of a test.
func start(t *testing.T, o Options, fakes map[string]*fake, list ...notifyconf.Sink) *world {
	w := &world{t: t}
	o.Log = slog.New(slog.NewTextHandler(&w.log, nil))
	o.Trouble = func(_ slog.Level, name, text string) {
		w.mu.Lock()
		w.trouble = append(w.trouble, text)
		w.mu.Unlock()
		w.Add(Event{Kind: notifyconf.Notify, Level: slog.LevelError, Sink: name, Text: text, Time: time.Now()})
	}
	var err error
	if w.Notifier, err = New(o); err != nil {
		t.Fatal(err)
	}
	w.sender = func(s *notifyconf.Sink) sender { return fakes[s.Name] }
	w.Set(list)
	w.stop = runtest.Start(t, w.Run)
	return w
}

func (w *world) add(texts ...string) {
	for _, s := range texts {
		w.Add(Event{ID: s, Time: time.Now(), Kind: notifyconf.Health, Text: s})
	}
}

func (w *world) sinkStatus(name string) Status {
	for _, s := range w.Status() {
		if s.Name == name {
			return s
		}
	}
	w.t.Fatalf("unknown sink %s", name)
	return Status{}
}

// count returns the status of a sink in short form.
func (w *world) count(name string) string {
	s := w.sinkStatus(name)
	return fmt.Sprintf("queued %d, sent %d, dropped %d", s.Queued, s.Sent, s.Dropped)
}

var errDown = errors.New("connection refused")

func down(context.Context, []*Event) error { return errDown }

// hang is a sink that never responds.
func hang(ctx context.Context, _ []*Event) error {
	<-ctx.Done()
	return ctx.Err()
}

func TestSlowSinkDoesNotDelayOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slow, quick := &fake{answer: hang}, &fake{}
		w := start(t, Options{}, map[string]*fake{"slow": slow, "quick": quick}, plainSink("slow", nil), plainSink("quick", nil))
		begin := time.Now()
		w.add("a", "b", "c")
		synctest.Wait()
		if got := quick.taken(); got != "a b c" || time.Since(begin) != 0 {
			t.Errorf("after %s, the fast sink has %q", time.Since(begin), got)
		}
		if got := w.count("slow"); got != "queued 3, sent 0, dropped 0" {
			t.Errorf("slow: %s", got)
		}
		time.Sleep(notifyconf.DefaultTimeout)
		synctest.Wait()
		if s := w.sinkStatus("slow"); s.Error != "no response after 10s" || !s.Failing.Equal(begin.Add(notifyconf.DefaultTimeout)) ||
			s.Failed != 1 {
			t.Errorf("slow: %+v", s)
		}
	})
}

func TestRetries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		up := time.Now().Add(5 * time.Minute)
		f := &fake{answer: func(context.Context, []*Event) error {
			if time.Now().Before(up) {
				return errDown
			}
			return nil
		}}
		w := start(t, Options{}, map[string]*fake{"ops": f}, plainSink("ops", nil))
		w.add("a", "b")
		time.Sleep(10 * time.Second)
		w.add("c") // does not shorten the pause
		synctest.Wait()
		if s := w.sinkStatus("ops"); s.Error != "connection refused" || s.Queued != 3 || s.Failing.IsZero() {
			t.Errorf("%+v", s)
		}
		time.Sleep(6 * time.Minute)
		synctest.Wait()
		if got := f.taken(); got != "a b c" {
			t.Errorf("received %q", got)
		}
		if s := w.sinkStatus("ops"); s.Sent != 3 || s.Dropped != 0 || !s.Failing.IsZero() || s.Error != "connection refused" {
			t.Errorf("%+v", s)
		}
		var pauses []time.Duration
		for i := 1; i < len(f.when)-3; i++ {
			pauses = append(pauses, f.when[i].Sub(f.when[i-1]))
		}
		for i, d := range pauses {
			want := min(minPause<<i, maxPause)
			if d < want*4/5 || d > want*6/5 {
				t.Errorf("pause %d is %s: want %s, plus or minus a fifth: %v", i, d, want, pauses)
			}
		}
		if len(pauses) < 8 {
			t.Errorf("pauses %v", pauses)
		}
		if w.troubles() != "" || strings.Count(w.log.String(), "\n") != 2 { // one line for the failure and one for the recovery
			t.Errorf("trouble %q, log %s", w.troubles(), w.log.String())
		}
	})
}

func TestOldEventsAreDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fake{answer: down}
		other := &fake{}
		list := []notifyconf.Sink{
			plainSink("ops", func(s *notifyconf.Sink) { s.RetryFor = time.Minute; s.Events = notifyconf.Kinds }),
			plainSink("other", func(s *notifyconf.Sink) { s.Events = []string{notifyconf.Notify} }),
		}
		w := start(t, Options{}, map[string]*fake{"ops": f, "other": other}, list...)
		begin := time.Now()
		w.add("a")
		time.Sleep(50 * time.Second)
		w.add("b")
		time.Sleep(time.Hour)
		synctest.Wait()
		if got := w.count("ops"); got != "queued 0, sent 0, dropped 2" {
			t.Errorf("%s", got)
		}
		if got, want := w.troubles(), "sink ops is dropping events (connection refused)"; got != want {
			t.Errorf("trouble %q, want %q", got, want)
		}
		if last := f.when[len(f.when)-1].Sub(begin); last < time.Minute || last > 5*time.Minute {
			t.Errorf("last tried after %s", last)
		}
		if got := other.taken(); got != w.troubles() {
			t.Errorf("the other one received %q", got)
		}
		// A sink does not receive events about its own problems.
		f.answer = nil
		w.add("c")
		synctest.Wait()
		if got := f.taken(); got != "c" {
			t.Errorf("received %q", got)
		}
		if got := w.troubles(); !strings.HasSuffix(got, "\nsink ops has recovered; 2 events were dropped") {
			t.Errorf("trouble %q", got)
		}
		if got := strings.Count(w.log.String(), "an event is dropped"); got != 2 {
			t.Errorf("log\n%s", w.log.String())
		}
	})
}

// Failing sinks that receive events about each other do not cause endless events.
func TestProblemReportsEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := func(s *notifyconf.Sink) { s.RetryFor = time.Minute; s.Events = notifyconf.Kinds }
		w := start(t, Options{}, map[string]*fake{"a": {answer: down}, "b": {answer: down}}, plainSink("a", all), plainSink("b", all))
		w.add("x")
		time.Sleep(24 * time.Hour)
		synctest.Wait()
		if a, b := w.count("a"), w.count("b"); a != "queued 0, sent 0, dropped 2" || b != a {
			t.Errorf("a: %s; b: %s; %s", a, b, w.troubles())
		}
	})
}

func TestAtLeastOneAttempt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fake{answer: down}
		w := start(t, Options{}, map[string]*fake{"ops": f}, plainSink("ops", func(s *notifyconf.Sink) { s.RetryFor = 0 }))
		w.add("a", "b", "c")
		time.Sleep(time.Hour)
		synctest.Wait()
		if got := w.count("ops"); got != "queued 0, sent 0, dropped 3" || f.tries() != 3 {
			t.Errorf("%s, %d tries", got, f.tries())
		}
	})
}

func TestRejectedEventsAreNotRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fake{answer: func(_ context.Context, list []*Event) error {
			if list[0].Text == "b" {
				return &rejectedError{errors.New("responded 400")}
			}
			return nil
		}}
		w := start(t, Options{}, map[string]*fake{"ops": f}, plainSink("ops", nil))
		begin := time.Now()
		w.add("a", "b", "c")
		synctest.Wait()
		if got := f.taken(); got != "a c" || time.Since(begin) != 0 || f.tries() != 3 {
			t.Errorf("after %s, %d tries: %s", time.Since(begin), f.tries(), got)
		}
		if s := w.sinkStatus("ops"); s.Dropped != 1 || s.Sent != 2 || s.Error != "responded 400" || !s.Failing.IsZero() {
			t.Errorf("%+v", s)
		}
	})
}

func TestRetryAfterIsRespected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for asked, want := range map[time.Duration]time.Duration{30 * time.Second: 30 * time.Second, time.Hour: maxRetryAfter, time.Millisecond: minPause} {
			first := true
			f := &fake{}
			f.answer = func(context.Context, []*Event) error {
				if first {
					first = false
					return &retryLaterError{errDown, asked}
				}
				return nil
			}
			w := start(t, Options{}, map[string]*fake{"ops": f}, plainSink("ops", nil))
			w.add("a")
			time.Sleep(10 * time.Minute)
			synctest.Wait()
			if f.tries() != 2 {
				t.Fatalf("%s: %d tries", asked, f.tries())
			}
			if d := f.when[1].Sub(f.when[0]); d < want*4/5 || d > want*6/5 {
				t.Errorf("%s: tried again after %s", asked, d)
			}
		}
	})
}

func TestFullQueueDropsOldest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		release := make(chan struct{})
		f := &fake{batch: 2, answer: func(context.Context, []*Event) error { <-release; return nil }}
		w := start(t, Options{}, map[string]*fake{"ops": f}, plainSink("ops", func(s *notifyconf.Sink) { s.Timeout = time.Hour }))
		w.add("x", "y")
		synctest.Wait() // x is being sent, with or without y
		for i := range MaxQueue + 5 {
			w.add(fmt.Sprint(i))
			synctest.Wait()
		}
		s := w.sinkStatus("ops")
		if s.Queued != MaxQueue || s.Dropped != 7 {
			t.Errorf("%+v", s)
		}
		if log := w.log.String(); strings.Contains(log, " id=x ") || !strings.Contains(log, " id=1 ") { // x is being sent
			t.Errorf("log\n%s", log)
		}
		close(release)
		synctest.Wait()
		got := strings.FieldsFunc(f.taken(), func(r rune) bool { return r == ' ' || r == '+' })
		if len(got) != MaxQueue || got[0] != "x" || got[len(got)-1] != fmt.Sprint(MaxQueue+4) || slices.Contains(got, "3") {
			t.Errorf("%d received: %.40q ... %q", len(got), got, got[len(got)-1])
		}
		if s := w.sinkStatus("ops"); s.Sent != MaxQueue || s.Queued != 0 {
			t.Errorf("%+v", s)
		}
	})
}

func TestBatches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		up := time.Now().Add(time.Millisecond)
		f := &fake{batch: 3, answer: func(context.Context, []*Event) error {
			if time.Now().Before(up) {
				return errDown
			}
			return nil
		}}
		w := start(t, Options{}, map[string]*fake{"ops": f}, plainSink("ops", nil))
		w.add("a", "b", "c", "d")
		time.Sleep(time.Minute)
		synctest.Wait()
		if got := f.taken(); got != "a+b+c d" {
			t.Errorf("received %q", got)
		}
		if got := w.count("ops"); got != "queued 0, sent 4, dropped 0" {
			t.Error(got)
		}
	})
}

func TestSubscriptions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fake{}
		w := start(t, Options{Tell: func(_ context.Context, e *Event) bool { return e.Mark == nil }}, map[string]*fake{"ops": f},
			plainSink("ops", func(s *notifyconf.Sink) {
				s.Events = []string{notifyconf.Role, notifyconf.Drain}
				s.Level = slog.LevelWarn
			}))
		for _, e := range []Event{
			{Text: "1", Kind: notifyconf.Role, Level: slog.LevelWarn}, {Text: "2", Kind: notifyconf.Role, Level: slog.LevelInfo},
			{Text: "3", Kind: notifyconf.Health, Level: slog.LevelError}, {Text: "4", Kind: notifyconf.Drain, Level: slog.LevelError},
			{Text: "5", Kind: notifyconf.Role, Level: slog.LevelError, Mark: "another one's"},
			{Text: "6", Kind: notifyconf.Role, Level: slog.LevelError},
		} {
			w.Add(e)
		}
		synctest.Wait()
		if got := f.taken(); got != "1 4 6" {
			t.Errorf("received %q", got)
		}
	})
}

// Options.Tell may be slow: Add does not wait for it, and events dropped meanwhile are counted.
func TestAddNeverBlocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		decide, last := make(chan struct{}), fmt.Sprint(maxInbox+9)
		f := &fake{}
		w := start(t, Options{Tell: func(_ context.Context, e *Event) bool {
			<-decide
			return slices.Contains([]string{"first", "9", "10", last}, e.Text)
		}}, map[string]*fake{"ops": f}, plainSink("ops", nil))
		w.add("first")
		synctest.Wait()
		begin := time.Now()
		for i := range maxInbox + 10 {
			w.add(fmt.Sprint(i))
		}
		if time.Since(begin) != 0 {
			t.Errorf("took %s", time.Since(begin))
		}
		close(decide)
		synctest.Wait()
		if got, want := f.taken(), "first 10 "+last; got != want {
			t.Errorf("received %q, want %q", got, want)
		}
		// The event about the loss is added to the same inbox.
		if st := w.sinkStatus("ops"); st.Sent != 3 || st.Dropped < 10 || st.Dropped > 11 || !strings.Contains(w.log.String(), "events=10 ") {
			t.Errorf("%+v\n%s", st, w.log.String())
		}
	})
}

func TestStopSendsQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slow := &fake{answer: func(context.Context, []*Event) error { time.Sleep(time.Second); return nil }}
		failing, hanging := &fake{answer: down}, &fake{answer: hang}
		w := start(t, Options{Tell: func(ctx context.Context, e *Event) bool {
			if e.Text == "late" {
				<-ctx.Done() // blocks until it must return
			}
			return true
		}}, map[string]*fake{"slow": slow, "failing": failing, "hanging": hanging}, plainSink("slow", nil), plainSink("failing", nil), plainSink("hanging", nil))
		w.add("a", "late")
		synctest.Wait()
		begin := time.Now()
		w.stop()
		if d := time.Since(begin); d != DrainTimeout {
			t.Errorf("it took %s", d)
		}
		if got := slow.taken(); got != "a late" {
			t.Errorf("slow: %q", got)
		}
		if a, b := w.count("failing"), w.count("hanging"); a != "queued 0, sent 0, dropped 2" || a != b {
			t.Errorf("failing: %s; hanging: %s", a, b)
		}
		w.add("z")
		synctest.Wait()
		if a := w.count("slow"); a != "queued 0, sent 2, dropped 0" {
			t.Errorf("after the end: %s", a)
		}
	})
}

// A shutdown does not wait for a sink that was already hanging.
func TestStopWithHangingSink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := start(t, Options{}, map[string]*fake{"ops": {answer: hang}}, plainSink("ops", nil))
		w.add("a")
		time.Sleep(notifyconf.DefaultTimeout + minPause*6/5 + time.Second) // during the second attempt
		begin := time.Now()
		w.stop()
		if d := time.Since(begin); d != 0 || w.count("ops") != "queued 0, sent 0, dropped 1" {
			t.Errorf("it took %s; %s", d, w.count("ops"))
		}
	})
}

func TestStopWithEmptyQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := start(t, Options{}, map[string]*fake{"ops": {}, "failing": {answer: down}}, plainSink("ops", nil), plainSink("failing", nil))
		w.add("a")
		synctest.Wait()
		begin := time.Now()
		w.stop()
		if d := time.Since(begin); d != 0 { // a failing sink is not retried
			t.Errorf("it took %s", d)
		}
	})
}

func TestSetKeepsQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		old, better := &fake{answer: down}, &fake{}
		fakes := map[string]*fake{"ops": old, "gone": {answer: down}}
		w := start(t, Options{}, fakes, plainSink("ops", nil), plainSink("gone", nil))
		w.add("a", "b")
		time.Sleep(5 * time.Minute)
		fakes["ops"], fakes["new"] = better, &fake{}
		w.Set([]notifyconf.Sink{plainSink("new", nil), plainSink("ops", func(s *notifyconf.Sink) { s.Level = slog.LevelWarn })})
		synctest.Wait()
		if got := better.taken(); got != "a b" {
			t.Errorf("received %q", got)
		}
		if got, want := w.count("ops"), "queued 0, sent 2, dropped 0"; got != want || len(w.Status()) != 2 || w.Status()[0].Name != "new" {
			t.Errorf("%s, %+v", got, w.Status())
		}
		if got := w.troubles(); got != "sink gone is dropping events (the sink has been removed from the file)" {
			t.Errorf("trouble %q", got)
		}
		w.add("c") // below the new level
		w.Add(Event{Text: "d", Kind: notifyconf.Role, Level: slog.LevelWarn})
		synctest.Wait()
		if got := better.taken(); got != "a b d" {
			t.Errorf("received %q", got)
		}
		w.Set(nil)
		w.add("e")
		synctest.Wait()
		if len(w.Status()) != 0 || len(w.inbox) != 0 {
			t.Errorf("%+v", w.Status())
		}
	})
}

func TestMetrics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reg := prometheus.NewRegistry()
		w := start(t, Options{Registry: reg}, map[string]*fake{"bad": {answer: down}, "good": {}},
			plainSink("bad", func(s *notifyconf.Sink) { s.RetryFor = 0 }), plainSink("good", nil))
		time.Sleep(time.Until(time.Unix(946684805, 0)))
		w.add("a", "b")
		synctest.Wait()
		var got []string
		families, err := reg.Gather()
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range families {
			for _, m := range f.GetMetric() {
				line := f.GetName()
				for _, l := range m.GetLabel() {
					line += " " + l.GetValue()
				}
				got = append(got, fmt.Sprint(line, " ", m.GetCounter().GetValue()+m.GetGauge().GetValue()))
			}
		}
		want := `drover_notify_events_total dropped bad 1
drover_notify_events_total dropped good 0
drover_notify_events_total sent bad 0
drover_notify_events_total sent good 2
drover_notify_failed_tries_total bad 1
drover_notify_failed_tries_total good 0
drover_notify_failing bad 1
drover_notify_failing good 0
drover_notify_last_success_timestamp_seconds bad 0
drover_notify_last_success_timestamp_seconds good 9.46684805e+08
drover_notify_queued_events bad 1
drover_notify_queued_events good 0`
		if text := strings.Join(got, "\n"); text != want {
			t.Errorf("got\n%s\nwant\n%s", text, want)
		}
	})
}

func TestEventsAsJSON(t *testing.T) {
	when := time.Date(2026, 1, 31, 13, 0, 0, 120, time.FixedZone("CET", 3600))
	for want, e := range map[string]Event{
		`{"id":"d1-7-1","time":"2026-01-31T12:00:00.000000120Z","director":"d1","cluster":"lab","kind":"health","level":"warn","text":"web: \"web1\" is down","group":"g","service":"web","server":"web1","state":"down"}`: {
			ID: "d1-7-1", Time: when, Director: "d1", Cluster: "lab", Kind: "health", Level: slog.LevelWarn, Text: `web: "web1" is down`, Group: "g", Service: "web", Server: "web1", State: "down", Mark: 7},
		`{"id":"d1-7-2","time":"2026-01-31T12:00:00.000000120Z","director":"d1","kind":"notify","level":"info","text":"x","sink":"ops"}`: {
			ID: "d1-7-2", Time: when, Director: "d1", Kind: "notify", Text: "x", Sink: "ops"},
	} {
		if got, err := e.MarshalJSON(); err != nil || string(got) != want {
			t.Errorf("%v\n got %s\nwant %s", err, got, want)
		}
	}
}

func TestClean(t *testing.T) {
	for in, want := range map[string]string{
		"a\r\nBcc: x\x00y\tz": "a Bcc: x y z", "\xff": "?", "": "", "éé": "éé", "\n": "", "123456789": "12345678", "1234567é": "1234567",
	} {
		if got := phrase.Line(in, 8+len(in)*min(strings.Count(in, "B"), 1)); got != want {
			t.Errorf("%q: %q, want %q", in, got, want)
		}
	}
}
