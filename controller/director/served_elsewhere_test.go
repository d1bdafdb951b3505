package director

import (
	"testing"
	"time"
)

func TestServedSince(t *testing.T) {
	const lease = 3 * time.Second
	lost := time.Now()
	for _, c := range []struct {
		name               string
		lost, active, want time.Time
	}{
		{"a failover", lost, lost.Add(lease), lost.Add(-lease)},
		{"an outage in which nobody served", lost, lost.Add(time.Minute), lost.Add(time.Minute)},
		{"a standby", time.Time{}, lost, lost},
	} {
		if got := servedSince(c.active, c.lost, lease); !got.Equal(c.want) {
			t.Errorf("%s: got %s, want %s", c.name, got, c.want)
		}
	}
}
