package page

import (
	"context"
	"encoding/json"
	"testing"

	"github.com/drover-lb/drover/api/routes"
	"github.com/drover-lb/drover/api/web"
	"github.com/drover-lb/drover/internal/admin"
)

func TestEventListHasTheLatestEvents(t *testing.T) {
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	log, total := routes.NewEventLog(), 0
	l := eventList{after: func(seq uint64) []admin.Event { return log.After(ended, seq) }}
	for _, added := range []int{0, 1, 0, 2, shownEvents, 0, 5000} {
		for range added {
			total = int(log.Add(admin.Event{}).Seq)
		}
		v, _ := l.get(t.Context())
		var got []admin.Event
		if err := json.Unmarshal(v.(web.Encoded), &got); err != nil || len(got) != min(total, shownEvents) {
			t.Fatalf("%d of %d events, %v", len(got), total, err)
		}
		for i := range got {
			if want := total - len(got) + 1 + i; int(got[i].Seq) != want {
				t.Fatalf("event %d of %d has the number %d, want %d", i, total, got[i].Seq, want)
			}
		}
	}
}
