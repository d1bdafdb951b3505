//test:pure

package packaging

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// run runs a command and returns its output.
func run(t *testing.T, name string, args ...string) string {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), name, args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s %q: %v\n%s", name, args, err, out)
	}
	return string(out)
}

// files returns the paths of all files below dir, relative to it.
func files(t *testing.T, dir string) []string {
	t.Helper()
	var out []string
	err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			out = append(out, strings.TrimPrefix(path, dir))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return out
}

func write(t *testing.T, path, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o755); err != nil {
		t.Fatal(err)
	}
}

// stage creates the tree of installed files, with empty programs and manual pages.
func stage(t *testing.T, prefix string) string {
	t.Helper()
	dir := t.TempDir()
	for _, name := range []string{"drover", "drover-lab", "drover-director", "drover-speaker", "drover-realserver", "drover-distributor", "drover-ipvsadm"} {
		write(t, filepath.Join(dir, "programs", name), name)
	}
	for _, name := range []string{"drover.1", "drover-director.yaml.5", "drover-director.8", "THIRD-PARTY-LICENSES"} {
		write(t, filepath.Join(dir, "man", name), name)
	}
	run(t, "./stage.sh", dir+"/programs", dir+"/man", prefix, dir+"/stage")
	return dir + "/stage"
}

// "make uninstall" removes everything that "make install" has installed, except for files of others.
func TestInstallAndUninstall(t *testing.T) {
	if testing.Short() {
		t.Skip("takes long")
	}
	const prefix = "/usr/local"
	staged := stage(t, prefix)
	dest := t.TempDir()
	own := []string{prefix + "/bin/other", "/etc/drover/cluster.key", "/etc/drover/director.yaml"}
	for _, name := range own {
		write(t, dest+name, "mine")
	}
	write(t, dest+prefix+"/sbin/drover-director", "an earlier version")
	for _, starter := range []string{"an earlier starter file", "# What"} {
		write(t, staged+"/etc/drover/realserver.yaml", starter)
		write(t, staged+prefix+"/share/doc/drover/packaging/starter/realserver.yaml", starter)
		run(t, "./install.sh", staged, dest, prefix)
	}
	installed := files(t, dest)
	for _, name := range append([]string{
		prefix + "/sbin/drover-director", prefix + "/lib/systemd/system/drover-director.service", prefix + "/lib/sysusers.d/drover.conf",
		prefix + "/lib/modprobe.d/+drover.conf",
		prefix + "/lib/modules-load.d/drover-ipvs.conf",
		prefix + "/share/man/man5/drover-director.yaml.5", prefix + "/share/doc/drover/docs/operations.md", "/etc/drover/realserver.yaml",
		"/etc/needrestart/conf.d/drover.conf", prefix + "/lib/systemd/system/mount.d/drover-drain.conf",
		prefix + "/share/drover/schema/specification.schema.json", prefix + "/share/doc/drover/docs/reference/README.md",
	}, own...) {
		if !slices.Contains(installed, name) {
			t.Errorf("%s is missing", name)
		}
	}
	for path, want := range map[string]string{
		"/etc/drover/director.yaml": "mine", "/etc/drover/realserver.yaml": "# What", prefix + "/sbin/drover-director": "drover-director",
	} {
		if got := filetest.Read(t, dest+path); got != want {
			t.Errorf("%s: %q", path, got)
		}
	}
	if unit := filetest.Read(t, dest+prefix+"/lib/systemd/system/drover-director.service"); !strings.Contains(unit, "\nExecStart=/usr/local/sbin/drover-director ") {
		t.Errorf("%s", unit)
	}

	if out := run(t, "./uninstall.sh", dest, prefix); out != "stays: /etc/drover/director.yaml\n" && out != "stays: "+dest+"/etc/drover/director.yaml\n" {
		t.Errorf("unexpected output of uninstall: %q", out)
	}
	if left := files(t, dest); !slices.Equal(left, []string{"/etc/drover/cluster.key", "/etc/drover/director.yaml", prefix + "/bin/other"}) {
		t.Errorf("left: %q", left)
	}
	if _, err := os.Stat(dest + prefix + "/share"); err == nil {
		t.Errorf("empty directories remain: %s", run(t, "find", dest))
	}
	if out, err := exec.CommandContext(t.Context(), "./uninstall.sh", dest, prefix).CombinedOutput(); err == nil || !strings.Contains(string(out), "nothing is installed below ") {
		t.Errorf("%v, %s", err, out)
	}
}
