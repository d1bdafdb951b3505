package panicmode

import "testing"

func TestDecide(t *testing.T) {
	for name, c := range map[string]struct {
		pool Pool
		want Decision
	}{
		"half is enough":             {Pool{Serving: 2, Held: 2}, Decision{Floor: 2}},
		"half is rounded up":         {Pool{Serving: 2, Held: 3}, Decision{Floor: 3, Held: true}},
		"failed servers count":       {Pool{Serving: 1, Held: 1, Failed: 2}, Decision{Floor: 2, Held: true}},
		"min_servers raises it":      {Pool{MinServers: 3, Serving: 2, Held: 2}, Decision{Floor: 3, Held: true}},
		"min_servers never lowers":   {Pool{MinServers: 1, Serving: 2, Held: 4}, Decision{Floor: 3, Held: true}},
		"held before a fallback":     {Pool{Held: 1, Fallback: true}, Decision{Floor: 1, Held: true}},
		"held before stopping":       {Pool{Held: 1}, Decision{Floor: 1, Held: true}},
		"one server before stopping": {Pool{MinServers: 3, Serving: 1}, Decision{Floor: 3, Held: true}},
		"fallback before stopping":   {Pool{Fallback: true}, Decision{}},
		"all are stopping":           {Pool{}, Decision{Stopping: true}},
		"all others have failed":     {Pool{Failed: 2}, Decision{Floor: 1, Held: true, Stopping: true}},
	} {
		if got := Decide(c.pool); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}
