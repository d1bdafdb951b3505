package events

import (
	"context"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/internal/conf/notifyconf"
	"github.com/drover-lb/drover/internal/notify"
	"github.com/drover-lb/drover/internal/testutil/runtest"
)

func TestSeenByAll(t *testing.T) {
	ev := NewLog(slog.New(slog.DiscardHandler))
	ev.Health(health.Event{Service: "web", Server: "web1", Bad: true}, unplanned)
	ev.Health(health.Event{Service: "web", Server: "web1", Weight: true}, unplanned)
	ev.Drained(health.Event{Service: "web", Server: "web1"})
	ev.Send(notify.Event{Kind: notifyconf.Health, Server: "web1", Text: "x"})
	ev.sinkProblem(slog.LevelError, "ops", "x")
	for _, kind := range []string{notifyconf.Role, notifyconf.Tracker, notifyconf.Conflict, notifyconf.Gossip, notifyconf.Spec,
		notifyconf.Late} {
		ev.Add(slog.LevelInfo, kind, "x")
	}
	var got []string
	for _, e := range ev.outbox.Take() {
		if seenByAll(&e.Event) {
			got = append(got, e.Kind)
		}
	}
	if want := "health weights drain health gossip"; strings.Join(got, " ") != want {
		t.Errorf("got %v, want %s", got, want)
	}
}

// onlyDirector is the [Spokesman] of a standalone director.
type onlyDirector struct{}

func (onlyDirector) Active() []string                                         { return []string{"default"} }
func (onlyDirector) Speaks(context.Context, string, time.Time, []string) bool { return true }

func (onlyDirector) ServedElsewhere(context.Context, string, time.Time) (elsewhere, known bool) {
	return false, true
}

// newStandalone returns the events of a standalone director that sends them to a webhook.
func newStandalone(t *testing.T) (ev *Log, sinks *Notifications, got chan map[string]string) {
	got = make(chan map[string]string, 100)
	srv := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		b, _ := io.ReadAll(r.Body)
		var e map[string]string
		if err := json.Unmarshal(b, &e); err != nil {
			t.Errorf("%s: %v", b, err)
		}
		text, named := strings.CutSuffix(e["text"], " [drover/"+e["director"]+"]")
		if !named {
			t.Errorf("the text does not name its origin: %s", b)
		}
		e["text"] = text
		got <- e
	}))
	ev = NewLog(slog.New(slog.DiscardHandler))
	sinks, err := NewNotifications(&spec.File{}, ev, onlyDirector{}, notify.Options{})
	if err != nil {
		t.Fatal(err)
	}
	sinks.SetSinks([]notifyconf.Sink{{Name: "ops", Events: notifyconf.DefaultKinds(), Timeout: time.Minute,
		Webhook: &notifyconf.Webhook{URL: srv.URL}},
		{Name: "broken", Events: []string{notifyconf.Role}, Timeout: time.Minute,
			Script: &notifyconf.Script{Command: []string{"/none/such"}, User: "nobody"}}})
	t.Cleanup(srv.Close)
	runtest.Start(t, sinks.Run)
	return ev, sinks, got
}

func TestNotifications(t *testing.T) {
	ev, sinks, got := newStandalone(t)
	host, _ := os.Hostname()
	host, _, _ = strings.Cut(host, ".")
	ev.Health(health.Event{Service: "web", Server: "web1", State: "up", Text: "is up", First: true}, unplanned) // not worth a notification
	ev.Health(health.Event{Service: "web", Server: "web2", State: "down", Text: "is down: no answer", Bad: true, First: true}, unplanned)
	ev.Health(health.Event{Service: "web", Text: "the sorry server answers", Bad: true}, unplanned)
	ev.Add(slog.LevelInfo, "zero", "counters reset") // not among the events of the sink
	ev.Drained(health.Event{Service: "web", Server: "web1", State: "expired", Text: "web/web1: 3 connections left", Bad: true})
	ev.Add(slog.LevelError, "reload", "line\nbreak")
	for _, want := range []map[string]string{
		{"kind": "health", "level": "warn", "service": "web", "server": "web2", "state": "down", "text": "web: web2 is down: no answer"},
		{"kind": "health", "level": "warn", "service": "web", "text": "web: the sorry server answers"},
		{"kind": "drain", "level": "warn", "service": "web", "server": "web1", "state": "expired", "text": "web/web1: 3 connections left"},
		{"kind": "reload", "level": "error", "text": "line break"},
	} {
		e := <-got
		if e["director"] != host || !strings.HasPrefix(e["id"], fmt.Sprintf("%s-%d-", host, sinks.start)) || e["time"] == "" {
			t.Errorf("%v", e)
		}
		for _, k := range []string{"director", "id", "time"} {
			delete(e, k)
		}
		if fmt.Sprint(e) != fmt.Sprint(want) {
			t.Errorf("got %v, want %v", e, want)
		}
	}
	if list := ev.After(t.Context(), 0); len(list) != 6 || list[1].Server != "web2" || list[1].Level != "warn" || list[4].State != "expired" {
		t.Errorf("the history has %+v", list)
	}
}

func TestTestSinks(t *testing.T) {
	ev, sinks, got := newStandalone(t)
	if _, err := sinks.Test(t.Context(), api.SinkTest{Sink: "nobody"}); err == nil || err.Error() != `unknown sink "nobody": the sinks are [ops broken]` {
		t.Error(err)
	}
	list, err := sinks.Test(t.Context(), api.SinkTest{Who: "me@here"})
	if err != nil || len(list) != 2 || list[0].Error != "" || list[0].Kind != "webhook" || !strings.Contains(list[1].Error, "cannot be run") {
		t.Errorf("%+v, %v", list, err)
	}
	if e := <-got; e["kind"] != "test" || e["text"] != "test event, requested by me@here" || e["level"] != "info" {
		t.Errorf("%v", e)
	}
	ev.Add(slog.LevelInfo, notifyconf.Role, "active")
	<-got
	for { // the broken sink is tested concurrently
		if l := sinks.Sinks(); l[1].Dropped == 1 && !l[1].Failing.IsZero() && l[0].Sent == 1 {
			break
		}
		time.Sleep(time.Millisecond)
	}
	var kinds []string
	for seq := uint64(0); len(kinds) < 2; { // the event is added right after the counters are updated
		for _, e := range ev.After(t.Context(), seq) {
			kinds, seq = append(kinds, e.Kind+" "+e.Sink), e.Seq
		}
	}
	if !slices.Equal(kinds, []string{"role ", "notify broken"}) {
		t.Errorf("the history has %q", kinds)
	}
	sinks.SetSinks(nil)
	if _, err := sinks.Test(t.Context(), api.SinkTest{}); err == nil || !strings.Contains(err.Error(), "no sink is configured") {
		t.Error(err)
	}
	if l := sinks.Sinks(); l == nil || len(l) > 0 { // nil would be null in JSON
		t.Errorf("%+v", l)
	}
}

// The kind of each event can be selected in a file.
func TestKindsOfEvents(t *testing.T) {
	var paths []string
	for _, pattern := range []string{"../*/*.go", "../../server/*/*.go", "../../server/*.go", "../../director/*.go"} {
		list, err := filepath.Glob(pattern)
		if err != nil || len(list) == 0 {
			t.Fatalf("%s: %d files, %v", pattern, len(list), err)
		}
		paths = append(paths, list...)
	}
	seen := make(map[string]bool)
	for _, path := range paths {
		f, err := parser.ParseFile(token.NewFileSet(), path, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		ast.Inspect(f, func(n ast.Node) bool {
			call, ok := n.(*ast.CallExpr)
			if !ok {
				return true
			}
			if lit, ok := kindArgument(call).(*ast.BasicLit); ok {
				kind, _ := strconv.Unquote(lit.Value)
				seen[kind] = true
				if !slices.Contains(notifyconf.Kinds, kind) {
					t.Errorf("%s: the kind %q is not in sink.Kinds", path, kind)
				}
			}
			return true
		})
	}
	if len(seen) < 10 {
		t.Errorf("found only %v", seen)
	}
	byConstant := []string{notifyconf.Role, notifyconf.Health, notifyconf.Drain, notifyconf.Weights, notifyconf.Reload, notifyconf.Notify,
		notifyconf.Verdict, notifyconf.RoleHook, notifyconf.Ban}
	for _, k := range notifyconf.Kinds {
		if !seen[k] && !slices.Contains(byConstant, k) {
			t.Errorf("no event has the kind %s", k)
		}
	}
}

// kindArgument returns the kind in a call that adds an event, or that returns such a function for a part; nil for other calls.
func kindArgument(call *ast.CallExpr) ast.Expr {
	switch fun, ok := call.Fun.(*ast.SelectorExpr); {
	case !ok:
	case fun.Sel.Name == "of" && len(call.Args) == 1:
		return call.Args[0]
	case strings.EqualFold(fun.Sel.Name, "add") && len(call.Args) >= 3:
		if strings.Contains(strings.ToLower(types.ExprString(call.Args[0])), "level") {
			return call.Args[1]
		}
	}
	return nil
}

// The log is built before the notifications, and parts that stop just before them add their last events.
func TestEventsAreSentWhenNotificationsStop(t *testing.T) {
	var received atomic.Int32
	srv := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { received.Add(1) }))
	defer srv.Close()
	ev := NewLog(slog.New(slog.DiscardHandler))
	ev.Add(slog.LevelInfo, notifyconf.Role, "active")
	sink := notifyconf.Sink{Name: "ops", Events: []string{notifyconf.Role}, Timeout: time.Minute, Webhook: &notifyconf.Webhook{URL: srv.URL}}
	sinks, err := NewNotifications(&spec.File{Notify: []notifyconf.Sink{sink}}, ev, onlyDirector{}, notify.Options{})
	if err != nil {
		t.Fatal(err)
	}
	stopped, stop := context.WithCancel(t.Context())
	stop()
	if err := sinks.Run(stopped); err != nil || received.Load() != 1 {
		t.Errorf("%d notifications, %v", received.Load(), err)
	}
}
