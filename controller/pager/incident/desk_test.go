package incident

import (
	"testing"
	"time"
)

func TestDelayOfAMessage(t *testing.T) {
	ended := time.Now()
	for _, tc := range []struct {
		name, author string
		ended        time.Time
		receipt      receipt
		want         time.Duration
	}{
		{"end of a beginning from d2", "d1", ended, receipt{Sink: "a", Director: "d2", Open: true}, relayDelay},
		{"d2 has sent the end", "d1", ended, receipt{Sink: "a", Director: "d2"}, 0},
		{"d2 has sent to another sink", "d1", ended, receipt{Sink: "b", Director: "d2", Open: true}, 0},
		{"own amendment", "d1", time.Time{}, receipt{Sink: "a", Director: "d2", Open: true}, 0},
		{"amendment of d2", "d2", time.Time{}, receipt{Sink: "a", Director: "d1", Open: true}, handoverDelay},
	} {
		d := newDesk("d1", nil)
		d.sender, d.peers = "d1", map[string]peer{"d2": {alive: true}}
		if got := d.delay("a", &incident{Author: tc.author, Ended: tc.ended, Receipts: []receipt{tc.receipt}}); got != tc.want {
			t.Errorf("%s: got %s, want %s", tc.name, got, tc.want)
		}
	}
}

func TestOnlyRecentEndsAreHeldAtAStart(t *testing.T) {
	d := newDesk("d1", nil)
	d.restored = time.Now()
	for ended, want := range map[time.Time]bool{{}: false, d.restored.Add(-time.Hour): true, d.restored.Add(-maxHeld): false} {
		if got := d.holds(&incident{Ended: ended}, d.restored); got != want {
			t.Errorf("ended at %s: held: %t", ended, got)
		}
	}
}
