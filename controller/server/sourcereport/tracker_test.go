package sourcereport

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/admin"
)

func TestParseSchedule(t *testing.T) {
	for _, x := range []struct{ name, content, want string }{
		{"none", "vips: []\n# drover-report-within: 10s\n", "{0s false} <nil>"},
		{"after another comment", "# a\r\n# drover-report-within: 10s\r\nvips: []", "{10s false} <nil>"},
		{"to each director", "# drover-report-within: 1m each-director\n", "{1m0s true} <nil>"},
		{"too short", "# a\n# drover-report-within: 1s\n", "line 2"},
		{"an unknown word", "# drover-report-within: 10s all\n", "each-director"},
	} {
		t.Run(x.name, func(t *testing.T) {
			if got := fmt.Sprint(ParseSchedule([]byte(x.content))); !strings.Contains(got, x.want) {
				t.Errorf("got %s, want %s", got, x.want)
			}
		})
	}
}

func TestTracker(t *testing.T) {
	anywhere, each := Schedule{Within: 10 * time.Second}, Schedule{Within: 10 * time.Second, EachDirector: true}
	same, other := map[string]Summary{"d2": {"s": sum("a")}}, map[string]Summary{"d2": {"s": sum("b")}}
	for _, x := range []struct {
		name     string
		schedule Schedule
		others   map[string]Summary
		reports  string // one for each second: the settings, ! for a with a problem, . for none
		problem  string
		agreed   bool // on a
	}{
		{"no schedule", Schedule{}, nil, "....................", "", false},
		{"regular reports", each, same, "a..a..a..a..a..a", "", true},
		{"just started", each, nil, "..........", "", false},
		{"never reported", anywhere, nil, "............", "source_stale", false},
		{"stopped", each, nil, "aaa...........", "source_stale", true},
		{"reports go to another director", anywhere, same, "....................", "", false},
		{"only another director has the program", each, same, "............", "source_stale", false},
		{"another director has other settings", each, other, "aaa", "", false},
		{"another director is down", each, map[string]Summary{"d2": nil}, "aaa", "", false},
		{"just restarted with other settings", each, same, "bbbaaa", "", false},
		{"restarted with other settings", each, same, "bbbaaaaaaaa", "", true},
		{"two programs", each, same, "ababababababa", "source_contested", false},
		{"a problem", each, same, "aa!", "source_failing", true},
		{"recovered", each, same, "a!a", "", true},
	} {
		t.Run(x.name, func(t *testing.T) {
			var tracker Tracker
			now, got := time.Unix(1, 0), ""
			for _, r := range x.reports {
				now = now.Add(time.Second)
				if r == '!' {
					tracker.Record("s", &admin.SourceReport{Settings: "a", Problem: "no access"}, now)
				} else if r != '.' {
					tracker.Record("s", &admin.SourceReport{Settings: string(r)}, now)
				}
				_, problems := tracker.Evaluate("d1", map[string]Schedule{"s": x.schedule}, x.others, now)
				got = ""
				for _, p := range problems {
					got += p.Code
				}
			}
			if agreed := tracker.Agreed("s", "a", x.others); got != x.problem || agreed != x.agreed {
				t.Errorf("got problem %q and agreed %t, want %q and %t", got, agreed, x.problem, x.agreed)
			}
		})
	}
}
