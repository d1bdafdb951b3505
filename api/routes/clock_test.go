package routes

import (
	"encoding/json"
	"net/netip"
	"testing"
	"time"
)

// All times in a response follow changes of the clock. The original values do not change.
func TestAdjustTimes(t *testing.T) {
	type inner struct {
		Since time.Time  `json:"since,omitzero"`
		Until *time.Time `json:"until,omitempty"`
		Addr  netip.Addr `json:"addr"`
	}
	at, addr := time.Date(2026, 1, 31, 12, 0, 0, 0, time.UTC), netip.MustParseAddr("10.0.0.1")
	v := map[string]any{"a": []inner{{at, &at, addr}, {Addr: addr}}, "b": &inner{Since: at, Addr: addr}, "c": map[string]time.Time{"x": at}, "d": nil, "e": "text", "f": [2]int{1, 2}}
	text := func(v any) string {
		b, err := json.Marshal(v)
		if err != nil {
			t.Fatal(err)
		}
		return string(b)
	}
	before := text(v)
	got := text(adjustedBy(v, func(x time.Time) time.Duration {
		if x.IsZero() {
			return 0
		}
		return -3 * time.Hour
	}))
	const now, set = `"2026-01-31T12:00:00Z"`, `"2026-01-31T09:00:00Z"`
	want := `{"a":[{"since":` + set + `,"until":` + set + `,"addr":"10.0.0.1"},{"addr":"10.0.0.1"}],"b":{"since":` + set + `,"addr":"10.0.0.1"},"c":{"x":` + set + `},"d":null,"e":"text","f":[1,2]}`
	if got != want {
		t.Errorf("%s\nwant\n%s", got, want)
	}
	if text(v) != before {
		t.Error("the value was changed")
	}
}
