//go:build soak

package packaging

import (
	"bytes"
	"crypto/x509"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/tooltest"
)

const imageTag = "localhost/drover:0.0.1"

// buildImage builds the image for this host's architecture in a copy of the source, and returns the path of its archive.
func buildImage(t *testing.T, dir string) string {
	t.Helper()
	run(t, "make", "-C", dir, "image", "VERSION=0.0.1", "SOURCE_DATE_EPOCH=1700000000")
	paths, err := filepath.Glob(filepath.Join(dir, "build/image/*"))
	if err != nil || len(paths) != 1 {
		t.Fatalf("build/image has %q: %v", paths, err)
	}
	return paths[0]
}

//test:image-test
func TestImageBuildsAreIdentical(t *testing.T) {
	copied := t.TempDir()
	run(t, "sh", "-c", `cd .. && git ls-files -co --exclude-standard -z | tar -c --null -T - | tar -x -C "$1"`, "sh", copied)
	if filetest.Read(t, buildImage(t, "..")) != filetest.Read(t, buildImage(t, copied)) {
		t.Error("two builds differ")
	}
}

// documentedPrivileges returns a line for each daemon in the table of the manual: its name, its user and the capabilities that it needs.
func documentedPrivileges(t *testing.T) string {
	t.Helper()
	row := regexp.MustCompile("(?m)^\\| `(drover-\\w+)` \\| (\\w+) \\| ([^|]*) \\|")
	rows := row.FindAllStringSubmatch(filetest.Read(t, "../docs/where-it-runs.md"), -1)
	if len(rows) != 4 {
		t.Fatalf("docs/where-it-runs.md lists the privileges of %d daemons, want 4", len(rows))
	}
	var b bytes.Buffer
	for _, r := range rows {
		capabilities := regexp.MustCompile(`[A-Z_]{3,}`).FindAllString(r[3], -1)
		b.WriteString(strings.Join(append(r[1:3:3], capabilities...), " ") + "\n")
	}
	return b.String()
}

// TestImageRuns runs each daemon from the image with runc, with no other privileges than the manual lists.
//
//test:image-test
func TestImageRuns(t *testing.T) {
	if os.Geteuid() != 0 {
		tooltest.Missing(t, "unpacking an image with its owners needs root")
	}
	archive, share := buildImage(t, ".."), buildPath(t, "image-test")
	run(t, "sh", "-c", `rm -rf "$1" && mkdir "$1"`, "sh", share)
	for _, format := range []string{"docker-archive", "oci-archive"} { // skopeo verifies the digests
		run(t, "skopeo", "copy", format+":"+archive+":"+imageTag, "oci:"+share+"/layout:drover")
	}
	run(t, "umoci", "unpack", "--image", share+"/layout:drover", share+"/bundle")
	roots := filetest.Read(t, share+"/bundle/rootfs/etc/ssl/certs/ca-certificates.crt")
	if !x509.NewCertPool().AppendCertsFromPEM([]byte(roots)) {
		t.Error("the image has no root certificates")
	}
	write(t, share+"/privileges", documentedPrivileges(t))
	runInLab(t, share, "image")
}
