//go:build soak

package packaging

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/tooltest"
)

// buildPath returns the absolute path of a file in the build directory.
func buildPath(t *testing.T, name string) string {
	t.Helper()
	path, err := filepath.Abs("../build/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// debianRoot returns a directory below build/NAME whose subdirectory "root" is a Debian system with systemd and the given comma-separated
// packages. It is kept for later runs. DEBIAN selects another release than the one of this host.
func debianRoot(t *testing.T, name, packages string) string {
	t.Helper()
	if os.Geteuid() != 0 {
		tooltest.Missing(t, "making a Debian root needs root")
	}
	suite := os.Getenv("DEBIAN")
	if suite == "" {
		suite = strings.TrimSpace(run(t, "sh", "-c", `. /etc/os-release && echo "$VERSION_CODENAME"`))
	}
	share := buildPath(t, name+"/"+suite)
	if _, err := os.Stat(share + "/root"); err != nil {
		run(t, "sh", "-c", `mkdir -p "$1" && rm -rf --one-file-system "$1/new" && # an interrupted mmdebstrap leaves mounts behind
			unshare --mount mmdebstrap --variant=minbase --include="systemd,systemd-sysv,iproute2,kmod,$3" "$2" "$1/new" &&
			mv "$1/new" "$1/root"`, "sh", share, suite, packages)
	}
	return share
}

// runInLab runs testdata/SCRIPT.sh in the kernel of a lab, with additional environment variables. Only changes below share are kept.
// SCRIPT.log there shows the progress, because a script takes several minutes.
func runInLab(t *testing.T, share, script string, env ...string) {
	t.Helper()
	run(t, "sh", "-c", `cp testdata/*.sh "$1/"`, "sh", share)
	drover := buildPath(t, "drover")
	args := slices.Concat([]string{"lab", "exec", "--memory", "6000", "--timeout", "50m", "--share", share, "--", "env"}, env,
		[]string{"sh", share + "/" + script + ".sh", share, drover})
	log, err := os.Create(share + "/" + script + ".log")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = log.Close() }()
	cmd := exec.CommandContext(t.Context(), drover, args...)
	cmd.Stdout, cmd.Stderr = log, log
	err = cmd.Run()
	t.Logf("%s", filetest.Read(t, log.Name()))
	if err != nil {
		t.Fatal(err)
	}
}
