package commands

import (
	"os"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// Errors in the command line or a file are reported before any check runs.
func TestDoctorRefuses(t *testing.T) {
	file := filetest.Temp(t, "director.yaml", "director: {interface: eth0}\nvip: [10.0.0.100]\n")
	for _, x := range []struct {
		args, want string
		root       bool // it takes root to get there
	}{
		{"--fxi", "unknown option --fxi, did you mean --fix?", false},
		{"web", `doctor: unexpected argument "web"`, false},
		{"--role directer", `doctor: role "directer" is not one of: director, realserver, distributor`, false},
		{"--config " + file, "doctor: --config needs --role, which names the daemon that reads the file", false},
		{"--role director --config " + file, file + ":2:1: ", true},
		{"--role director --config /nonexistent/director.yaml", "/nonexistent/director.yaml does not exist", true},
	} {
		if x.root && os.Geteuid() != 0 {
			x.want = "needs root to check everything on this host: sudo drover doctor"
		}
		status, out, errs := drover(t.Context(), "", append([]string{"doctor"}, strings.Fields(x.args)...)...)
		if status != 2 || out != "" || !strings.Contains(errs, x.want) {
			t.Errorf("drover doctor %s: exit status %d, %q, %q; want %q", x.args, status, out, errs, x.want)
		}
	}
}
