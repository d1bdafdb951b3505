//go:build lab && soak

package examples

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"go.yaml.in/yaml/v4"

	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// The labs of all filters pass next to a program that accepts every packet, on each director and real server. It needs Linux 6.6.
//
//test:soak-firewalls
func TestNextToOtherPrograms(t *testing.T) {
	t.Parallel()
	program := filepath.Join(t.TempDir(), "acceptall")
	if out, err := exec.Command("go", "build", "-o", program, "./testdata/acceptall").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for _, lab := range []string{"two-directors", "tunnels", "several-ports", "surge"} {
		for _, hook := range []string{"tcx", "tc"} {
			for _, when := range []string{"before", "after"} {
				t.Run(fmt.Sprintf("%s-%s-%s", lab, hook, when), func(t *testing.T) {
					t.Parallel()
					dir := filepath.Join(t.TempDir(), lab)
					if err := os.CopyFS(dir, os.DirFS(lab)); err != nil {
						t.Fatal(err)
					}
					addProgram(t, filepath.Join(dir, "lab.yaml"), []string{program, hook}, when == "after")
					if out, status := labRun(t, nil, dir); status != 0 {
						t.Errorf("exit status %d\n%s", status, out)
					}
				})
			}
		}
	}
}

// addProgram adds a command to the directors and real servers of a lab: as their first process, or once the lab has awaited its setup.
func addProgram(t *testing.T, file string, command []string, after bool) {
	t.Helper()
	var lab struct {
		Hosts, Scenario []map[string]any
		Rest            map[string]any `yaml:",inline"`
	}
	if err := yaml.Unmarshal([]byte(filetest.Read(t, file)), &lab); err != nil {
		t.Fatal(err)
	}
	process := map[string]any{"name": "other", "command": command, "ready": map[string]any{"output": "attached"}}
	var names []string
	for _, host := range lab.Hosts {
		if host["role"] == "director" || host["role"] == "real-server" {
			host["run"], names = append([]any{process}, host["run"].([]any)...), append(names, fmt.Sprint(host["name"], "/other"))
		}
	}
	if after {
		process["start"] = "manual"
		clients := slices.IndexFunc(lab.Scenario, func(step map[string]any) bool { return step["start"] != nil })
		lab.Scenario = slices.Insert(lab.Scenario, clients, map[string]any{"start": names}, map[string]any{"wait": "6s"}) // check_interval
	}
	text, err := yaml.Marshal(lab)
	if err != nil {
		t.Fatal(err)
	}
	filetest.Write(t, file, string(text))
}
