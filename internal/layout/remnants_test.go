package layout

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/golden"
)

// A remnant is code that only nodes of the previous release need. Its comment starts with "Remnant of" and that release. testdata has the
// list, and the test fails for each remnant once another release is the previous one.
func TestRemnantsServeThePreviousRelease(t *testing.T) {
	releases := strings.Fields(filetest.Read(t, "../../packaging/compat/releases.txt"))
	previous := releases[len(releases)-1]
	marker := regexp.MustCompile(`// Remnant of (\d+\.\d+): (.*(?:\n\t*// .*)*)`)
	var list strings.Builder
	sourcesBelow(t, ".", func(name, text string) {
		if strings.HasPrefix(name, "build/") {
			return
		}
		for _, m := range marker.FindAllStringSubmatch(text, -1) {
			if !strings.HasPrefix(previous, m[1]+".") {
				t.Errorf("%s: delete the remnant of %s, because the previous release is %s", name, m[1], previous)
			}
			fmt.Fprintf(&list, "%s: %s: %s\n", name, m[1], strings.Join(strings.Fields(strings.ReplaceAll(m[2], "// ", "")), " "))
		}
	})
	golden.Check(t, "remnants.txt", list.String())
}
