package regression

import (
	"reflect"
	"testing"
	"time"
)

func TestSummaryOfAnInbox(t *testing.T) {
	in := Inbox{{1, "a", "open"}, {2, "a", "open"}, {3, "a", "worse"}, {4, "b", "resolved"}, {5, "a", "resolved"}, {6, "a", "resolved"},
		{7, "a", "open"}, {8, "c", "worse"}}
	if got, want := in.Summary(), (Summary{Repeats: 2, LeftOpen: 2, Pages: []time.Duration{1, 7, 8}}); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestTotalDelay(t *testing.T) {
	pages := []time.Duration{30, 12, 5}
	for want, losses := range map[time.Duration][]time.Duration{0: nil, 2: {10}, 12: {10, 20}, 2 + MaxPageDelay: {10, 31}} {
		if got := TotalDelay(losses, pages); got != want {
			t.Errorf("%d: got %d, want %d", losses, got, want)
		}
	}
}
