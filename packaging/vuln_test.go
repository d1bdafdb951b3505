package packaging

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// An unreachable module or database does not fail the build, but a vulnerability does. A script replaces govulncheck, which needs the
// network.
func TestVulnerabilities(t *testing.T) {
	for _, tc := range []struct{ install, check, ci, want string }{
		{"echo 'dial tcp: no route to host'; exit 1", "", "true", "FAILED dial tcp"},
		{"echo 'dial tcp: no route to host'; exit 1", "", "", "skipped: it cannot be installed here: dial tcp: no route to host"},
		{"", "echo 'govulncheck: fetching vulnerabilities: Get: no such host'; exit 1", "true",
			"skipped: its database cannot be reached: govulncheck: fetching"},
		{"", "echo 'No vulnerabilities found.'", "", "No vulnerabilities found."},
		{"", "echo 'Vulnerability #1'; exit 3", "", "FAILED Vulnerability #1"},
		{"", "echo 'govulncheck: loading packages: x'; exit 1", "", "FAILED govulncheck: loading packages"},
	} {
		dir := t.TempDir()
		write(t, filepath.Join(dir, "govulncheck"), "#!/bin/sh\n"+tc.check+"\n")
		write(t, filepath.Join(dir, "go"), "#!/bin/sh\n"+tc.install+"\n")
		cmd := exec.CommandContext(t.Context(), "./vuln.sh", dir)
		cmd.Env = append(cmd.Environ(), "GO="+dir+"/go", "CI="+tc.ci)
		b, err := cmd.CombinedOutput()
		got := string(b)
		if err != nil {
			got = "FAILED " + got
		}
		if !strings.Contains(got, tc.want) || strings.HasPrefix(got, "FAILED") != strings.HasPrefix(tc.want, "FAILED") {
			t.Errorf("%q, %q: got %q, want %q", tc.install, tc.check, got, tc.want)
		}
	}
}
