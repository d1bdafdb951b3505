package hostfiles

import (
	"encoding/json"
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/conf/notifyconf"
)

func TestCompare(t *testing.T) {
	const a, b = `{"users": {"sum": "a", "origin": "A"}}`, `{"users": {"sum": "b", "origin": "B"}}`
	var c comparer
	start := time.Now()
	for i, step := range []struct {
		name    string
		records []string // of d1, d2 and so on
		want    string
	}{
		{"equal", []string{a, a, a}, "[]"},
		{"one differs", []string{b, a, a}, "[{users [[{d2 A} {d3 A}] [{d1 B}]] 0 false}]"},
		{"it lasts", []string{b, b, a}, "[{users [[{d1 B} {d2 B}] [{d3 A}]] 1 false}]"},
		{"an earlier version lacks the subject", []string{b, b, "{}"}, "[]"},
		{"it starts again", []string{a, b}, "[{users [[{d1 A}] [{d2 B}]] 0 false}]"},
		{"optional", []string{`{"api": {"sum": "a", "optional": true}}`, `{"api": {"optional": true}}`}, "[{api [[{d1 }] [{d2 }]] 0 true}]"},
	} {
		records := func(yield func(string, gossip.Digests) bool) {
			for j, value := range step.records {
				var d gossip.Digests
				if err := json.Unmarshal([]byte(value), &d); err != nil || !yield(fmt.Sprint("d", j+1), d) {
					t.Fatalf("%s was not read: %v", value, err)
				}
			}
		}
		if got := fmt.Sprint(c.compare(records, start.Add(time.Duration(i)*time.Second))); got != step.want {
			t.Errorf("%s: got %s, want %s", step.name, got, step.want)
		}
	}
}

func TestDirectorWithoutAPagerDiffers(t *testing.T) {
	with := func(name, kind string) gossip.Digests {
		return pagerDigests([]notifyconf.Sink{{Name: name, Events: []string{kind}}})
	}
	for name, c := range map[string]struct {
		other gossip.Digests
		want  int
	}{
		"another name":       {with("sms", notifyconf.Incident), 0},
		"only other events":  {with("pager", notifyconf.Health), 1},
		"no sink":            {pagerDigests(nil), 1},
		"an earlier release": {nil, 0},
	} {
		records := maps.All(map[string]gossip.Digests{"d1": with("pager", notifyconf.Incident), "d2": c.other})
		if got := new(comparer).compare(records, time.Now()); len(got) != c.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
