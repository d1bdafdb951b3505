package doctor

import (
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// The manual has a table of all findings, in the order of the output.
func TestManualListsAllFindings(t *testing.T) {
	const page, head = "../../docs/reference/problems.md", "| finding | on | problem | `--fix` |\n|---|---|---|---|\n"
	var want strings.Builder
	names := map[Role]string{Director: "director", RealServer: "real server", Distributor: "distributor"}
	for _, k := range kinds {
		on := "all"
		if len(k.On) < len(Roles()) {
			var list []string
			for _, r := range k.On {
				list = append(list, names[r])
			}
			on = strings.Join(list, ", ")
		}
		fix := ""
		if k.Safe {
			fix = "yes"
		}
		want.WriteString("| `" + k.ID + "` | " + on + " | " + k.What + " | " + fix + " |\n")
	}
	_, rest, ok := strings.Cut(filetest.Read(t, page), head)
	table, _, _ := strings.Cut(rest, "\n\n")
	if got := strings.TrimRight(table, "\n") + "\n"; !ok || got != want.String() {
		t.Errorf("%s: the table of findings is\n%s\nand should be\n%s", page, got, want.String())
	}
}
