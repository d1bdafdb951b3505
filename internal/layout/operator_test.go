package layout

import (
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// sourcesBelow calls f with the path and the text of each Go file below a directory of the module, except for tests.
func sourcesBelow(t *testing.T, dir string, f func(name, text string)) {
	t.Helper()
	err := fs.WalkDir(os.DirFS("../.."), dir, func(name string, _ fs.DirEntry, err error) error {
		if err == nil && strings.HasSuffix(name, ".go") && !strings.HasSuffix(name, "_test.go") {
			f(name, filetest.Read(t, "../../"+name))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

// A route that several daemons serve is defined once, in package routes.
func TestSharedRoutesAreDefinedOnce(t *testing.T) {
	route := regexp.MustCompile(`\b(?:With(?:outBody|Body|Query|Request)|Typed)\((api\.\w+)|("GET /metrics")`)
	defined := make(map[string]string)
	for _, dir := range []string{"api/routes", "controller/server", "distributor/server", "realserver/agent"} {
		sourcesBelow(t, dir, func(name, text string) {
			for _, m := range route.FindAllStringSubmatch(text, -1) {
				pattern := m[1] + m[2]
				if other := defined[pattern]; other != "" && other != dir {
					t.Errorf("%s defines %s, which %s has too: define it only in api/routes", name, pattern, other)
				}
				defined[pattern] = dir
			}
		})
	}
	if defined["api.GetVerdict"] != "api/routes" {
		t.Errorf("the verdict is not among the routes that were found: %v", defined)
	}
}

// Daemons decide about drains and verdicts.
func TestClientsDoNotDecide(t *testing.T) {
	decision := regexp.MustCompile(`\b(verdict\.Of\w*|drains\.(Request|NewRequest|RequestFor|NewReport|Start|End|Progress))\b`)
	sourcesBelow(t, "cli", func(name, text string) {
		if found := decision.FindString(text); found != "" {
			t.Errorf("%s: found %q; only daemons evaluate drains and verdicts", name, found)
		}
	})
}

// Commands call the typed routes of package api, so that the compiler checks their requests and responses.
func TestCommandsSpellNoRoutes(t *testing.T) {
	sourcesBelow(t, "cli", func(name, text string) {
		if strings.Contains(text, `"/v1/`) {
			t.Errorf("%s spells the path of a route: call its value in api/operations.go", name)
		}
	})
}
