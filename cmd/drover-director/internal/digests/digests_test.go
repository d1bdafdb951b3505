package digests

import (
	"fmt"
	"testing"
	"time"

	"github.com/drover-lb/drover/cluster"
)

func TestCompare(t *testing.T) {
	const a, b = `{"users": {"sum": "a", "origin": "A"}}`, `{"users": {"sum": "b", "origin": "B"}}`
	var c Comparer
	start := time.Now()
	for i, step := range []struct {
		name    string
		records []string // of d1, d2 and so on; the fourth is down
		want    string
	}{
		{"equal", []string{a, a, a, b}, "[]"},
		{"one differs", []string{b, a, a}, "[{users [[{d2 A} {d3 A}] [{d1 B}]] 0 false}]"},
		{"it lasts", []string{b, b, a}, "[{users [[{d1 B} {d2 B}] [{d3 A}]] 1 false}]"},
		{"an earlier version lacks the subject", []string{b, b, "{}"}, "[]"},
		{"it starts again", []string{a, b}, "[{users [[{d1 A}] [{d2 B}]] 0 false}]"},
		{"optional", []string{`{"api": {"sum": "a", "optional": true}}`, `{"api": {"optional": true}}`}, "[{api [[{d1 }] [{d2 }]] 0 true}]"},
	} {
		var records []cluster.Record
		for j, value := range step.records {
			r := cluster.Record{Node: fmt.Sprint("d", j+1), Value: []byte(value), Version: cluster.Version{Counter: uint64(i)}, State: cluster.Alive}
			if j == 3 {
				r.State = cluster.Failed
			}
			records = append(records, r)
		}
		if got := fmt.Sprint(c.Compare(records, start.Add(time.Duration(i)*time.Second))); got != step.want {
			t.Errorf("%s: got %s, want %s", step.name, got, step.want)
		}
	}
}
