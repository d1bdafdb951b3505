package connrecovery

import (
	"testing"
	"time"
)

func TestMissesConnections(t *testing.T) {
	for _, tc := range []struct {
		name           string
		sync, founding bool
		state          completeness
		want           bool
	}{
		{name: "complete copy", sync: true},
		{name: "only persistent clients are outdated", sync: true, state: completeness{outdated: time.Now()}},
		{name: "no synchronisation", want: true},
		{name: "after a start", sync: true, state: completeness{lost: time.Now()}, want: true},
		{name: "silent holder", sync: true, state: completeness{silent: []string{"d2"}}, want: true},
		{name: "new cluster", sync: true, founding: true, state: completeness{lost: time.Now()}},
	} {
		r := &Recall{o: Options{Sync: tc.sync, Founding: func() bool { return tc.founding }}}
		r.copy.state = tc.state
		if got := r.MissesConnections(); got != tc.want {
			t.Errorf("%s: got %t, want %t", tc.name, got, tc.want)
		}
	}
}
