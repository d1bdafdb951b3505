//go:build soak

package packaging

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// build builds the packages in a directory, and returns their contents by file name.
func build(t *testing.T, dir string, args ...string) map[string][]byte {
	t.Helper()
	run(t, "make", append([]string{"-C", dir, "packages"}, args...)...)
	paths, err := filepath.Glob(filepath.Join(dir, "build/packages/drover*"))
	if err != nil || len(paths) == 0 || len(paths)%2 != 0 {
		t.Fatalf("%q, %v", paths, err)
	}
	out := make(map[string][]byte)
	for _, path := range paths {
		if out[filepath.Base(path)], err = os.ReadFile(path); err != nil {
			t.Fatal(err)
		}
	}
	return out
}

// Builds of the same version are identical, byte for byte. deb and rpm contain the same files, except for some that only Debian requires.
//
//test:packages-test
func TestReproducible(t *testing.T) {
	// Values that a copy without the Git repository cannot determine.
	known := []string{"RELEASE=1", "VERSION=0.0.1", "SOURCE_DATE_EPOCH=1700000000", "ARCHS=amd64 arm64"}
	copied := t.TempDir()
	run(t, "sh", "-c", `cd .. && git ls-files -co --exclude-standard -z | tar -c --null -T - | tar -x -C "$1"`, "sh", copied)
	first, second := build(t, "..", known...), build(t, copied, known...)
	if len(first) != 3*2*2 { // drover, drover-lab and drover-kubernetes, as deb and rpm, for two architectures
		t.Errorf("%d packages", len(first))
	}
	for name, b := range first {
		if !bytes.Equal(b, second[name]) {
			t.Errorf("%s: two builds differ", name)
		}
	}
	deb := run(t, "sh", "-c", `dpkg-deb -c ../build/packages/drover_*_arm64.deb | awk '!/^d/ && !/changelog.Debian|lintian/ {print $1, substr($6, 2)}' | sed 's/^l[^ ]*/l/' | sort`)
	rpm := run(t, "sh", "-c", `rpm -qp --qf '[%{FILEMODES:perms} %{FILENAMES}\n]' ../build/packages/drover-[0-9]*.aarch64.rpm | grep -v ^d | sed 's/^l[^ ]*/l/; s| /etc/drover/| /usr/share/drover/|' | sort`)
	// Users do not edit the file for needrestart, which reads no other directory.
	if strings.Count(deb, " /etc/") != 1 || !strings.Contains(deb, " /etc/needrestart/conf.d/drover.conf\n") {
		t.Errorf("the deb must have no other file below /etc, about which dpkg asks users at upgrades:\n%s", deb)
	}
	if deb != rpm || !strings.Contains(deb, "\n-rwxr-xr-x /usr/sbin/drover-director\n") {
		t.Errorf("deb:\n%s\nrpm:\n%s", deb, rpm)
	}
	for flag, want := range map[string]string{"-d": "/usr/share/man/man8/drover-director.8.gz\n", "-L": "/usr/share/doc/drover/copyright\n", "-c": "/etc/drover/director.yaml\n"} {
		if got := run(t, "sh", "-c", `rpm -qp "$1" ../build/packages/drover-[0-9]*.aarch64.rpm`, "sh", flag); !strings.Contains(got, want) {
			t.Errorf("rpm -qp %s: no %s in\n%s", flag, want, got)
		}
	}
}

// The packages pass the linters of Debian and rpm. The exceptions are explained in their configuration files.
//
//test:packages-test
func TestPackagesHaveNoLint(t *testing.T) {
	build(t, "..")
	run(t, "sh", "-c", "lintian --allow-root --fail-on error,warning ../build/packages/*.deb")
	run(t, "sh", "-c", "rpmlint --config nfpm/rpmlint.toml ../build/packages/*.rpm")
}
