package doctor

import (
	"slices"
	"strings"
	"testing"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
	"github.com/drover-lb/drover/internal/host/sysctl"
)

// Settings that depend on the services are not recommended while the services are unknown. For example, a director whose scheduler hashes
// client addresses needs a different value.
func TestNoFindingsForUnknownServices(t *testing.T) {
	f := &Facts{Director: &spec.File{Cluster: &clusterconf.Options{}, Replicated: true, Unknown: true}}
	sloppy := func(r sysctl.Row) bool { return strings.HasSuffix(r.Key, ".sloppy_tcp") }
	if slices.ContainsFunc(f.neededSettings(), sloppy) {
		t.Error("a value is advised")
	}
	f.Director.Unknown = false
	if !slices.ContainsFunc(f.neededSettings(), sloppy) {
		t.Error("nothing is advised where they are known")
	}
}
