package controller

import (
	"strings"
	"testing"

	"github.com/drover-lb/drover/api/directorstatus"
)

// The first count follows the switch by seconds, or never on a busy director. "0 open" would make operators stop the old program.
func TestUncountedConnectionsAreNotReportedAsNone(t *testing.T) {
	p := directorstatus.PathStatus{From: "masquerading to port 81", To: "masquerading to port 82", Switched: true}
	if got := p.Text(); strings.Contains(got, "open") || !strings.Contains(got, "keeps masquerading to port 81") {
		t.Errorf("before the first count: %q", got)
	}
	p.Connections = 2
	if got := p.Text(); !strings.HasSuffix(got, "(2 open)") {
		t.Errorf("after it: %q", got)
	}
}
