//go:build lab && soak

package examples

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/doccode"
	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// The recipes, which are the sections with a block marked "sh", work as typed on the cluster of the quick start.
// testdata/recipes/play.sh builds the machines and checks the results.
//
//test:soak-recipes
func TestRecipes(t *testing.T) {
	dir := t.TempDir()
	quickStart, err := doccode.Read("../docs/quick-start.md")
	if err != nil {
		t.Fatal(err)
	}
	filetest.Write(t, filepath.Join(dir, "quick-start"), strings.Join(quickStart.Commands, "\n")+"\n")
	var names []string
	var sections []string
	for _, page := range []string{"changes.md", "operations.md", "distributor.md"} {
		sections = append(sections, strings.Split(filetest.Read(t, "../docs/"+page), "\n## ")[1:]...)
	}
	for _, section := range sections {
		if !strings.Contains(section, "```sh\n") {
			continue
		}
		heading, _, _ := strings.Cut(section, "\n")
		name := strings.ReplaceAll(strings.ToLower(heading), " ", "-")
		filetest.Write(t, filepath.Join(dir, name), recipeScript(section))
		names = append(names, name)
	}
	out := playScript(t, "play.sh", dir)
	for _, name := range names {
		if !strings.Contains(out, "verified: "+name+"\n") {
			t.Errorf("play.sh does not verify the recipe %s", name)
		}
	}
}

// The recovery procedures work with the commands in the manual.
//
//test:soak-recipes
func TestEmergencies(t *testing.T) {
	manual := filetest.Temp(t, "operations.md", filetest.Read(t, "../docs/operations.md"))
	for _, name := range []string{"backup", "majority"} {
		t.Run(name, func(t *testing.T) { playScript(t, "emergencies.sh", manual, name) })
	}
}

// The steps of an upgrade also lead back to the previous release, whose programs are in the directory DROVER_FORMER.
//
//test:soak-upgrade
func TestDowngrade(t *testing.T) {
	former := os.Getenv("DROVER_FORMER")
	if former == "" {
		t.Skip("DROVER_FORMER is not set: run make soak-upgrade")
	}
	playScript(t, "emergencies.sh", filetest.Temp(t, "operations.md", filetest.Read(t, "../docs/operations.md")), "downgrade", former)
}

// An agent joins a pool whose VIPs exceed a complete record, also at a director of the previous release.
//
//test:soak-upgrade
func TestLargePool(t *testing.T) {
	playScript(t, "large_pool.sh", os.Getenv("DROVER_FORMER"))
}

// A director that starts adds the real servers of anycast services in the order of the others, even if their lists exceed a record.
//
//test:soak-scenarios
func TestServerOrder(t *testing.T) { playScript(t, "server_order.sh") }

// recipeScript returns a shell script that writes the specification of a recipe and runs its commands.
func recipeScript(section string) string {
	var b strings.Builder
	for _, block := range regexp.MustCompile("(?s)```(sh|yaml)\n(.*?)```").FindAllStringSubmatch(section, -1) {
		if block[1] == "yaml" {
			fmt.Fprintf(&b, "cat >site.yaml <<'EOF'\n%sEOF\n", block[2])
		} else {
			b.WriteString(block[2])
		}
	}
	return b.String()
}

// These labs run the files of routers/README.md.
//
//test:soak-recipes
func TestRouterRecipes(t *testing.T) {
	runExamples(t, []string{"testdata/soak/bird-and-frr", "testdata/soak/bird-on-directors"})
}
