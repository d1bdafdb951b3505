package commands

import (
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// The command prints the files that are installed, for each kind that drover validate knows.
func TestSchema(t *testing.T) {
	for _, kind := range fileKinds {
		status, out, errs := drover(t.Context(), "", "schema", kind)
		if status != 0 || out != filetest.Read(t, "../../packaging/schema/"+kind+".schema.json") {
			t.Errorf("%s: exit status %d, %.100q, %q", kind, status, out, errs)
		}
	}
}

func TestSchemaDescribesKeys(t *testing.T) {
	for _, tc := range []struct {
		args   string
		status int
		want   []string
	}{
		{"--key rise", 0, []string{"services.checks.rise (specification)\n", "pools.checks.rise (distributor)\n", "from 1 to 100\n"}},
		{"--key bgp.hold_time director", 0, []string{"bgp.hold_time (director)\n", "from 3s to 1h\n", "Default: 9s\n"}},
		{"--key hold_time realserver", 2, []string{`unknown key "hold_time"`}},
		{"--key max_tll", 2, []string{"did you mean max_ttl?"}},
		{"", 2, []string{"expected one KIND: specification, director"}},
		{"site", 2, []string{`KIND ("site") must be one of: specification`}},
	} {
		status, out, errs := drover(t.Context(), "", strings.Fields("schema "+tc.args)...)
		for _, want := range tc.want {
			if status != tc.status || !strings.Contains(out+errs, want) {
				t.Errorf("%s: exit status %d; no %q in\n%s%s", tc.args, status, want, out, errs)
			}
		}
	}
}
