package doctor

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/api/agentconf"
	"github.com/drover-lb/drover/api/spec"
)

func TestSlowVotersWithDefaultLease(t *testing.T) {
	const balanced = "{name: web, address: 10.0.0.100, port: 80, real_servers: [10.0.0.11]}"
	for _, row := range []struct {
		name, key, service string
		witness            bool
		rtt                time.Duration
		want               string
	}{
		{"balanced", "", balanced, false, 300 * time.Millisecond, "only 350ms"},
		{"floating", "", "", false, 300 * time.Millisecond, ""},
		{"on a witness", "", "", true, 300 * time.Millisecond, ""},
		{"explicit", "lease: 350ms", "", true, 300 * time.Millisecond, "only 350ms"},
		{"limited", "longest_lease: 1s", "", false, 300 * time.Millisecond, "only 1s"},
		{"too slow for 3 s", "", "", false, 760 * time.Millisecond, "{lease: 4s}"},
	} {
		text := strings.NewReplacer("NAME", "d1", "lease: 1s", row.key).Replace(cluster) +
			"director: {interface: eth0}\nvips: [10.0.0.100]\nservices: [" + row.service + "]\n"
		f := &Facts{Director: must(spec.Parse("director.yaml", []byte(text))), Nodes: []Node{{RTT: row.rtt}}}
		if row.witness {
			f.Director, f.RealServer = nil, &agentconf.Config{Cluster: f.Director.Cluster}
		}
		if got := slowVoters(f); (len(got) == 0) != (row.want == "") || !strings.Contains(fmt.Sprint(got), row.want) {
			t.Errorf("%s: got %v, want %q", row.name, got, row.want)
		}
	}
}
