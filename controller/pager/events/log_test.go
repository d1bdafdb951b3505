package events

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/internal/admin"
)

func texts(list []admin.Event) string {
	var out []string
	for _, e := range list {
		out = append(out, fmt.Sprintf("%d %s %s", e.Seq, e.Kind, e.Text))
	}
	return strings.Join(out, ", ")
}

func TestEvents(t *testing.T) {
	var logged bytes.Buffer
	e := NewLog(slog.New(slog.NewTextHandler(&logged, nil)))
	over, cancel := context.WithCancel(t.Context())
	cancel()
	if got := e.After(over, 0); got == nil || len(got) != 0 { // nil would be null in JSON
		t.Errorf("initially: %#v", got)
	}
	e.Add(slog.LevelWarn, "tracker", "interface %s has no carrier", "eth0")
	e.Add(slog.LevelDebug, "role", "active")
	for after, want := range map[uint64]string{
		0: "1 tracker interface eth0 has no carrier, 2 role active", 1: "2 role active", 2: "",
		3: "1 tracker interface eth0 has no carrier, 2 role active", // from before a restart
	} {
		if got := texts(e.After(over, after)); got != want {
			t.Errorf("after %d: %s, want %s", after, got, want)
		}
	}
	if got := logged.String(); strings.Count(got, "\n") != 1 || !strings.Contains(got, `level=WARN msg="interface eth0 has no carrier" event=tracker`) {
		t.Errorf("logged %s", got)
	}
}

func TestServerInManyServicesIsLoggedBriefly(t *testing.T) {
	for _, c := range []struct {
		name     string
		services int
		states   string
		lines    int
		last     string
	}{
		{"few services", maxRepeats, "down", maxRepeats, "s2: n1 is down"},
		{"many services", 500, "down", maxRepeats + 1, `level=WARN msg="n1 is down in 500 services`},
		{"it returns at once", 400, "down up", 2 * (maxRepeats + 1), `level=INFO msg="n1 is up in 400 services`},
		{"it flaps in few services", 2, "down up down", 6, "s1: n1 is down"},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var logged bytes.Buffer
				e, events := NewLog(slog.New(slog.NewTextHandler(&logged, nil))), 0
				for state := range strings.FieldsSeq(c.states) {
					for i := range c.services {
						e.Health(health.Event{Service: fmt.Sprint("s", i), Server: "n1", State: state, Text: "is " + state, Bad: state == "down"}, unplanned)
						events++
					}
				}
				time.Sleep(repeatWindow)
				synctest.Wait()
				lines := strings.Split(strings.TrimSpace(logged.String()), "\n")
				if len(lines) != c.lines || !strings.Contains(lines[len(lines)-1], c.last) || len(e.All()) != events {
					t.Errorf("%d of %d events are stored; log:\n%.2000s", len(e.All()), events, &logged)
				}
			})
		})
	}
}

func TestWaitForEvents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := NewLog(slog.New(slog.DiscardHandler))
		e.Add(slog.LevelInfo, "a", "old")
		got := make(chan []admin.Event)
		for range 2 { // each caller gets all events
			go func() { got <- e.After(t.Context(), 1) }()
		}
		synctest.Wait()
		select {
		case x := <-got:
			t.Fatalf("did not wait: %v", x)
		default:
		}
		e.Add(slog.LevelInfo, "b", "new")
		for range 2 {
			if x := texts(<-got); x != "2 b new" {
				t.Errorf("got %s", x)
			}
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		begin := time.Now()
		if x := e.After(ctx, 2); len(x) != 0 || time.Since(begin) != time.Minute {
			t.Errorf("after %s: %v", time.Since(begin), x)
		}
	})
}

// Weight changes caused by load have their own event kind.
func TestEventsOfWeights(t *testing.T) {
	e := NewLog(slog.New(slog.DiscardHandler))
	e.Health(health.Event{Service: "web", Server: "web1", Text: "adaptive weight, 50% of the configured one", Weight: true}, unplanned)
	e.Health(health.Event{Service: "web", Server: "web1", State: "down", Text: "is down: x", Bad: true}, unplanned)
	got := ""
	for _, x := range e.After(t.Context(), 0) {
		got += x.Kind + " " + x.Level + " " + x.Text + "; "
	}
	if want := "weights info web: web1 adaptive weight, 50% of the configured one; health warn web: web1 is down: x; "; got != want {
		t.Errorf("got %s", got)
	}
}

func TestServerThatIsDownOnPurposeWarnsOnceItIsOverdue(t *testing.T) {
	for _, c := range []struct {
		name             string
		recovers, listed bool
		want             string
	}{
		{"down when it is undrained", false, true, "info warn"},
		{"up soon after it is undrained", true, true, "info info"},
		{"removed", false, false, "info"},
	} {
		log, drained := NewLog(slog.New(slog.DiscardHandler)), true
		planned := func(string, string) (bool, bool) { return drained, c.listed }
		log.Health(health.Event{Service: "web", Server: "web1", State: "down", Bad: true}, planned)
		log.WarnOverdue(planned)
		drained = false
		log.WarnOverdue(planned)
		if c.recovers {
			log.Health(health.Event{Service: "web", Server: "web1", State: "up"}, planned)
		}
		log.WarnOverdue(planned)
		log.WarnOverdue(planned)
		var levels []string
		for _, e := range log.All() {
			levels = append(levels, e.Level)
		}
		if got := strings.Join(levels, " "); got != c.want {
			t.Errorf("%s: got %s, want %s", c.name, got, c.want)
		}
	}
}

// unplanned is the [ExpectsDown] of a site without planned work.
func unplanned(string, string) (expected, known bool) { return false, true }
