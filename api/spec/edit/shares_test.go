package edit

import (
	"strings"
	"testing"
)

func TestShift(t *testing.T) {
	const site = "vips: [192.0.2.10]\nservices:\n  - name: web # ours\n    address: 192.0.2.10\n    port: 80\n" +
		"    scheduler: wrr\n    pool: POOL # now\n"
	for _, tc := range []struct {
		pool     string
		percents map[string]int
		want     string // the new value, or a part of the error
		invalid  bool
	}{
		{"blue", map[string]int{"green": 5}, "{blue: 95, green: 5}", false},
		{"blue", map[string]int{"green": 0}, "{blue: 100, green: 0}", false},
		{"{blue: 95, green: 5}", map[string]int{"green": 100}, "{blue: 0, green: 100}", false},
		{"{a: 50, b: 30, c: 20}", map[string]int{"a": 70, "b": 0}, "{a: 70, b: 0, c: 30}", false},
		{"{a: 50, b: 30, c: 20}", map[string]int{"a": 70}, "would add up to 120: must add up to 100; its pools are", true},
		{"{blue: 95, green: 5}", map[string]int{"blue": 50, "green": 40}, "add up to 90", true},
		{"{blue: 95, green: 5}", map[string]int{"blue": 105, "green": -5}, "between 0 and 100", true},
		{"blue", map[string]int{"green": 100}, "first run drover service shift web green=0", true},
	} {
		r, err := ApplyToService([]byte(strings.Replace(site, "POOL", tc.pool, 1)), Ref{Name: "web"}, Shift(Ref{Name: "web"}, tc.percents))
		switch {
		case tc.invalid && (err == nil || !strings.Contains(err.Error(), tc.want)):
			t.Errorf("%s with %v: %v, want %q", tc.pool, tc.percents, err, tc.want)
		case !tc.invalid && (err != nil || string(r.Text) != strings.Replace(site, "POOL", tc.want, 1)):
			t.Errorf("%s with %v: %v, %+v", tc.pool, tc.percents, err, r)
		}
	}
}

func TestShiftNeedsAPool(t *testing.T) {
	const site = "vips: [192.0.2.10]\nservices: [{name: web, address: 192.0.2.10, port: 80, scheduler: wrr, real_servers: [10.0.0.11]}]\n"
	_, err := ApplyToService([]byte(site), Ref{Name: "web"}, Shift(Ref{Name: "web"}, map[string]int{"green": 5}))
	if err == nil || !strings.Contains(err.Error(), "drover service edit web --pool POOL") {
		t.Errorf("got %v", err)
	}
}
