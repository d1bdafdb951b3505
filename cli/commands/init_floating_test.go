package commands

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/drover-lb/drover/api/agentconf"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
)

func TestInitFloatingAddress(t *testing.T) {
	const two = "--floating --vip 10.0.0.100/24 --directors 10.0.0.5,10.0.0.6 "
	for name, tc := range map[string]struct {
		options, answers string
		voters, port     int
		mode             clusterconf.Mode
	}{
		"witness":     {two + "--witness 10.0.0.7 --port 443", "", 3, 443, clusterconf.Lease},
		"three hosts": {"--floating --vip 10.0.0.100/24 --directors 10.0.0.5,10.0.0.6,10.0.0.7", "", 3, 0, clusterconf.Lease},
		"two hosts":   {two + "--mode priority", "", 2, 0, clusterconf.Priority},
		"questions":   {"", "10.0.0.100/24\n10.0.0.5 10.0.0.6\nnone\nnone\nhttps\n8443\n", 2, 8443, clusterconf.Priority},
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			status, out, errs := drover(t.Context(), tc.answers, strings.Fields("init "+tc.options)...)
			if status != 0 || strings.Contains(errs, "a partition gives two holders") != (tc.mode == clusterconf.Priority) {
				t.Fatalf("%d, %s\n%s", status, out, errs)
			}
			f, err := spec.Load("drover-cluster/10.0.0.6/director.yaml")
			if err != nil {
				t.Fatal(err)
			}
			port := 0
			if list := f.Cluster.Trackers; len(list) == 1 && list[0].Optional {
				port = int(list[0].Target.Port())
			}
			if len(f.Warnings) > 0 || f.Cluster.Mode != tc.mode || len(f.Cluster.Voters) != tc.voters || port != tc.port {
				t.Errorf("%+v, warnings: %v", f.Cluster, f.Warnings)
			}
			text, _ := os.ReadFile("drover-cluster/10.0.0.6/site.yaml")
			site, err := spec.ParseSpec("site.yaml", text)
			if err != nil || len(site.Warnings) > 0 || len(site.Spec.Services) > 0 || site.Spec.VIPs[0].Prefix.String() != "10.0.0.100/24" {
				t.Errorf("%v\n%s", err, text)
			}
			if agents, _ := filepath.Glob("drover-cluster/*/realserver.yaml"); (len(agents) == 1) != (name == "witness") {
				t.Errorf("agents: %q", agents)
			}
		})
	}
}

// Agents have no vote in mode priority, so they only need the addresses of the directors.
func TestInitPriorityModeWithServers(t *testing.T) {
	t.Chdir(t.TempDir())
	options := "init --mode priority --vip 10.0.0.100 --directors 10.0.0.5,10.0.0.6 --servers 10.0.0.5,10.0.0.6"
	if status, _, errs := drover(t.Context(), "", strings.Fields(options)...); status != 0 {
		t.Fatal(errs)
	}
	text, _ := os.ReadFile("drover-cluster/10.0.0.5/realserver.yaml")
	if f, err := agentconf.Parse("realserver.yaml", text); err != nil || len(f.Cluster.Join) != 2 {
		t.Errorf("%v\n%s", err, text)
	}
}

func TestInitRejectsInvalidFloatingAddress(t *testing.T) {
	t.Chdir(t.TempDir())
	for options, want := range map[string]string{
		"--directors 10.0.0.5,10.0.0.6":                                    "use --mode priority, with which a partition gives two holders",
		"--directors 10.0.0.5":                                             "needs at least two directors",
		"--directors 10.0.0.5,10.0.0.6,10.0.0.7 --mode priority":           "only for two directors without a witness",
		"--directors 10.0.0.5,10.0.0.6 --witness 10.0.0.7 --mode priority": "only for two directors without a witness",
		"--mode vrrp":        "--mode vrrp: must be lease or priority",
		"--servers 10.0.0.9": "--floating has no real servers",
	} {
		status, _, errs := drover(t.Context(), "", strings.Fields("init --floating --vip 10.0.0.100 "+options)...)
		if status != 2 || !strings.Contains(errs, want) {
			t.Errorf("%s: %d, %s", options, status, errs)
		}
	}
}
