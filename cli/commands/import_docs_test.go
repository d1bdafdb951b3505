package commands

import (
	"regexp"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/golden"
)

// example is an example in examples/import: the imported file, and the result without comments.
var example = regexp.MustCompile("(?s)```(nginx|haproxy)\n(.*?)```(.*?)```yaml\n(.*?)```")

// The right-hand side of each example is the importer's output.
func TestExamplesOfImports(t *testing.T) {
	for _, name := range []string{"nginx", "haproxy"} {
		path := "../../examples/import/" + name + ".md"
		page := filetest.Read(t, path)
		examples := 0
		text := example.ReplaceAllStringFunc(page, func(s string) string {
			examples++
			m := example.FindStringSubmatch(s)
			source := m[2]
			if name == "haproxy" {
				source = "defaults\n    mode http\n" + source
			}
			file := filetest.Temp(t, name+".conf", source)
			status, out, errs := drover(t.Context(), "", "import", name, "--strict", file)
			if status != 0 {
				t.Errorf("%s: exit status %d: %s", m[2], status, errs)
			}
			var lines []string
			for l := range strings.Lines(out) {
				if s := strings.TrimSpace(l); s != "" && s[0] != '#' {
					lines = append(lines, l)
				}
			}
			return "```" + m[1] + "\n" + m[2] + "```" + m[3] + "```yaml\n" + strings.Join(lines, "") + "```"
		})
		if examples < 10 {
			t.Errorf("%s has only %d examples", path, examples)
		}
		if text == page {
			continue
		}
		if !*golden.Update {
			t.Errorf("the examples in %s are outdated: go test ./cli/commands -run TestExamplesOfImports -update", path)
		} else {
			filetest.Write(t, path, text)
		}
	}
}
