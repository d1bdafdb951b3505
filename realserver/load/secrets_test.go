package load

import (
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/api/agentconf"
	"github.com/drover-lb/drover/internal/testutil/nettest"
)

// The error of a measurement appears in the log and the status, so it must not have the query of the URL.
func TestErrorHasNoQuery(t *testing.T) {
	m := New(&agentconf.LoadConfig{Source: agentconf.LoadHTTP, URL: "http://" + nettest.Free(t).String() + "/load?key=hunter2",
		Timeout: time.Minute, Full: 1})
	if _, err := m.Measure(t.Context(), time.Now()); err == nil || strings.Contains(err.Error(), "hunter2") {
		t.Errorf("got %v", err)
	}
}
