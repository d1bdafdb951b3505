package process

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Units restart after any temporary error. By default, systemd gives up after five starts within 10 s.
func TestUnitsRestart(t *testing.T) {
	units, err := filepath.Glob("../../../packaging/*.service")
	if err != nil || len(units) < 2 {
		t.Fatalf("%q, %v", units, err)
	}
	for _, path := range units {
		b, err := os.ReadFile(path)
		must(t, err)
		unit, service, _ := strings.Cut(string(b), "[Service]")
		if strings.Contains(service, "\nType=oneshot\n") { // not a daemon
			continue
		}
		if !strings.Contains(unit, "\nStartLimitIntervalSec=0\n") || !strings.Contains(service, "\nRestart=always\n") {
			t.Errorf("%s: needs StartLimitIntervalSec=0 in [Unit], and Restart=always", path)
		}
		// Daemons with leases must get CPU time even if a backup uses all CPUs.
		if filepath.Base(path) != "drover-distributor.service" && !strings.Contains(service, "\nCPUWeight=1000\n") {
			t.Errorf("%s: needs CPUWeight=1000: niceness counts within a control group only", path)
		}
	}
}
