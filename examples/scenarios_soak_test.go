//go:build lab && soak

package examples

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// The long labs, with real applications and routers.
//
//test:soak-scenarios
func TestScenarios(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("testdata/soak/*/lab.yaml")
	if err != nil || len(files) == 0 {
		t.Fatalf("no scenarios found: %v", err)
	}
	for _, file := range files {
		dir := filepath.Dir(file)
		t.Run(filepath.Base(dir), func(t *testing.T) {
			t.Parallel()
			var configure func(*exec.Cmd)
			if strings.Contains(filetest.Read(t, file), "iptables") {
				configure = useFirewallKernel
			}
			if out, status := labRun(t, configure, "--out", filepath.Join(filepath.Dir(drover(t)), "soak"), dir); status != 0 {
				t.Errorf("exit status %d\n%s", status, out)
			}
		})
	}
}
