//go:build lab && soak

package examples

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// Debian's Prometheus fires each packaged alert for a real failure, and none for a healthy site.
//
//test:soak-labs
func TestAlerts(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "alerts")
	if err := os.CopyFS(dir, os.DirFS("testdata/alerts")); err != nil {
		t.Fatal(err)
	}
	filetest.Write(t, filepath.Join(dir, "drover.rules.yaml"), filetest.Read(t, "../packaging/prometheus/drover.rules.yaml"))
	if out, status := labRun(t, nil, dir); status != 0 {
		t.Errorf("exit status %d\n%s", status, out)
	}
}
