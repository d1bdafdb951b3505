package commands

import (
	"strings"
	"testing"
)

// If the lab program is missing, the command names the package to install.
func TestLabWithoutItsPackage(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	status, out, errs := drover(t.Context(), "", "lab", "run", "one-director")
	if status != 1 || out != "" || !strings.Contains(errs, "install drover-lab") {
		t.Errorf("%d, %q, %q", status, out, errs)
	}
}
