//go:build soak

package packaging

import (
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// TestAnsible runs the playbooks of examples/ansible over SSH against three fresh machines with systemd and nginx.
//
//test:ansible-test
func TestAnsible(t *testing.T) {
	share := debianRoot(t, "ansible-test", "openssh-server,python3-apt,nginx-light")
	build(t, "..")
	run(t, "sh", "-c", `rm -rf "$1/ansible" && cp -r ../examples/ansible "$1/" &&
		cp ../build/packages/drover_*.deb "$1/ansible/drover.deb"`, "sh", share)
	runInLab(t, share, "ansible")
	requests := filetest.Read(t, share+"/requests")
	for line := range strings.Lines(requests) {
		if !strings.HasPrefix(line, "release ") {
			t.Errorf("a request failed: %s", line)
		}
	}
	for _, release := range []string{"1", "2"} {
		for _, host := range []string{"one", "two", "three"} {
			if want := "release " + release + " on " + host; !strings.Contains(requests, want) {
				t.Errorf("no client received %q", want)
			}
		}
	}
}
