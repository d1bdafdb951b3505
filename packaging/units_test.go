package packaging

import (
	"regexp"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/tooltest"
)

// The units restrict the privileges of their daemons. docs/security.md lists the remaining exposure.
func TestUnitsAreBounded(t *testing.T) {
	tooltest.Path(t, "systemd-analyze")
	page := filetest.Read(t, "../docs/security.md")
	version := regexp.MustCompile(`systemd \d+`)
	same := version.FindString(run(t, "systemd-analyze", "--version")) == version.FindString(page)
	units := regexp.MustCompile("(?m)^\\| `(drover-[a-z]+)` \\| (\\d\\.\\d) \\|").FindAllStringSubmatch(page, -1)
	if len(units) != 4 {
		t.Fatalf("docs/security.md lists the exposure of %q, want 4 units", units)
	}
	for _, u := range units {
		out := run(t, "systemd-analyze", "security", "--no-pager", "--offline=yes", "--threshold=51", u[1]+".service")
		if want := "Overall exposure level for " + u[1] + ".service: " + u[2] + " "; same && !strings.Contains(out, want) {
			t.Errorf("no %q in\n%s", want, out)
		}
	}
}
