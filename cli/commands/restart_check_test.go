package commands

import (
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/drover-lb/drover/api"
)

func TestRestartRisk(t *testing.T) {
	cluster := func(active, d2 string) *api.Cluster {
		return &api.Cluster{Node: "d1", Groups: []api.Group{{Active: active, VIPs: []string{"192.0.2.10"}}}, Members: []api.Member{
			{Name: "d1", Role: "director", State: "alive"}, {Name: "d2", Role: "director", State: d2}, {Name: "w", Role: "witness", State: "alive"}}}
	}
	for name, test := range map[string]struct {
		st        *api.Cluster
		directors string
		want      string
	}{
		"both are up":                 {cluster("d1", "alive"), "d1 d2", ""},
		"the other has not come back": {cluster("d1", "left"), "d1 d2", "d2 did not come back"},
		"nothing is served":           {cluster("", "failed"), "d1 d2", ""},
		"the other is removed":        {cluster("d1", "failed"), "d1", ""},
		"standalone next to another":  {cluster("d2", "alive"), "", "d2 would serve the same VIPs"},
		"standalone as the last one":  {cluster("d1", "left"), "", ""},
		"joining a cluster":           {&api.Cluster{Node: "d1", Mode: api.Standalone, Groups: cluster("d1", "").Groups}, "d1 d2", ""},
	} {
		err := restartRisk(test.st, strings.Fields(test.directors))
		if (err == nil) != (test.want == "") || err != nil && !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: %v, want %q", name, err, test.want)
		}
	}
}

// The next start has the arguments of the process that listens on the socket, which is this test.
func TestNextInvocation(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "s")
	l, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	next, ok := nextInvocation("director", socket)
	if !ok || next.program != self || !slices.Equal(next.args, os.Args[1:]) {
		t.Errorf("%t, %+v", ok, next)
	}
	rejecting := invocation{program: "sh", args: []string{"-c", `echo "line 3 with $*"; exit 2`, "sh"}}
	if err := rejecting.check(t.Context()); err == nil || !strings.Contains(err.Error(), "line 3 with --check --strict") {
		t.Errorf("a rejected file: %v", err)
	}
}
