package page

import (
	"encoding/json"
	"os"
	"reflect"
	"regexp"
	"testing"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/healthcheck"
)

func decoded(t *testing.T, v any) (out map[string]any) {
	t.Helper()
	b, err := json.Marshal(v)
	if err == nil {
		err = json.Unmarshal(b, &out)
	}
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// The scripts call a real server d, and its last check c.
func TestServersHaveWhatTheScriptsRead(t *testing.T) {
	now := time.Now()
	full := api.Server{Name: "wéb", Server: "10.0.0.11:80", Node: "web1", Weight: 2, Drain: &api.Drain{State: "draining"}, State: "in",
		Since: &now, Reasons: []api.Reason{{Text: "why"}}, Counts: api.Counts{Active: 3, Inactive: 4}, Traffic: api.Traffic{Connections: 5},
		Condition: api.Kept, Health: "down", Failure: "got \"a\\\"\n\xff", Cause: "timeout", Adaptive: new(api.Adaptive),
		LastCheck: &healthcheck.LastCheck{Type: "http", Reply: "500", When: now, Took: 1.5e-7, Error: "status", Failures: 6}}
	want, got := decoded(t, full), decoded(t, json.RawMessage(appendServer(nil, &full)))
	for _, name := range []string{"director.js", "site.js"} {
		script, err := os.ReadFile("../../../api/web/static/" + name)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range regexp.MustCompile(`\b([cd])\.(\w+)(?:\??\.(\w+))?`).FindAllStringSubmatch(string(script), -1) {
			path := m[2:]
			if m[1] == "c" {
				path = []string{"last_check", m[2]}
			}
			a, b := got[path[0]], want[path[0]]
			if object, ok := b.(map[string]any); ok {
				inner, _ := a.(map[string]any)
				a, b = inner[path[1]], object[path[1]]
			}
			if !reflect.DeepEqual(a, b) {
				t.Errorf("%s reads %s, which is %v instead of %v", name, m[0], a, b)
			}
		}
	}
}

func TestServiceHasAllItsFields(t *testing.T) {
	for _, servers := range [][]api.Server{{}, {{Name: "a"}, {Name: "b"}}} {
		svc := api.Service{Name: "web", Pool: "shop", Reasons: []api.Reason{{Text: "why"}}, Servers: servers}
		var got api.Service
		if err := json.Unmarshal(appendService(nil, &svc), &got); err != nil || !reflect.DeepEqual(got, svc) {
			t.Errorf("got %+v, %v; want %+v", got, err, svc)
		}
	}
}
