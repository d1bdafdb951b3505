package routes

import (
	"fmt"
	"testing"

	"github.com/drover-lb/drover/internal/admin"
)

func TestEventLimit(t *testing.T) {
	e := NewEventLog()
	for i := range maxEvents + 5 {
		e.Add(admin.Event{Kind: "x", Text: fmt.Sprint(i + 1)})
	}
	got := e.After(t.Context(), 0)
	if len(got) != maxEvents || got[0].Seq != 6 || got[maxEvents-1].Seq != maxEvents+5 {
		t.Fatalf("%d events, from %d", len(got), got[0].Seq)
	}
	for i, x := range got {
		if x.Seq != uint64(i+6) || x.Text != fmt.Sprint(x.Seq) {
			t.Fatalf("event %d of the list: %+v", i, x)
		}
	}
	// New events do not change returned lists.
	e.Add(admin.Event{Text: "new"})
	if got[0].Seq != 6 || got[0].Text != "6" {
		t.Errorf("the first is now %+v", got[0])
	}
}

// Many events about real servers, for example of a failed rack, do not displace the others.
func TestOwnEventsSurviveServerEvents(t *testing.T) {
	e := NewEventLog()
	server := func(kind, text string) {
		e.Add(admin.Event{Kind: kind, Service: "web", Text: text})
	}
	server("health", "first")
	for i := range 10 {
		e.Add(admin.Event{Kind: "role", Text: fmt.Sprint(i)})
	}
	for i := range 5 * maxEvents {
		server([]string{"health", "drain", "weights"}[i%3], fmt.Sprint(i))
	}
	got := e.After(t.Context(), 0)
	if len(got) != maxEvents || got[0].Text != "0" || got[9].Kind != "role" ||
		got[10].Text != fmt.Sprint(4*maxEvents+10) || got[maxEvents-1].Text != fmt.Sprint(5*maxEvents-1) {
		t.Errorf("%d events: %+v, %+v, %+v", len(got), got[0], got[10], got[len(got)-1])
	}
	for i := range maxEvents { // and the others do not displace those
		e.Add(admin.Event{Kind: "spec", Text: fmt.Sprint(i)})
	}
	got = e.After(t.Context(), 0)
	crowd := 0
	for i, x := range got {
		if x.Service != "" || x.Server != "" {
			crowd++
		}
		if i > 0 && x.Seq <= got[i-1].Seq {
			t.Fatalf("%d comes after %d", x.Seq, got[i-1].Seq)
		}
	}
	if len(got) != maxEvents || crowd != len(e.ofServers) || crowd > maxEvents/2 {
		t.Errorf("%d events, %d about real servers, counted %d", len(got), crowd, len(e.ofServers))
	}
}

func TestRestoreContinuesTheNumbers(t *testing.T) {
	e := NewEventLog()
	e.Restore([]admin.Event{{Seq: 7, Server: "web1"}, {Seq: 9}})
	if added := e.Add(admin.Event{}); added.Seq != 10 || len(e.After(t.Context(), 7)) != 2 || len(e.ofServers) != 1 {
		t.Errorf("got %+v, and %d events about servers", e.All(), len(e.ofServers))
	}
}
