package layout

import (
	"slices"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/filetest"
)

// Other programs can import a public package, so its names can never change once it is released.
func TestPublicPackages(t *testing.T) {
	listed := strings.Fields(filetest.Read(t, "testdata/public.txt"))
	var found []string
	for _, p := range packages(t) {
		dir := strings.TrimPrefix(p.ImportPath, module)
		if p.Name == "main" || slices.Contains(strings.Split(dir, "/"), "internal") {
			continue
		}
		found = append(found, dir)
		if !slices.Contains(listed, dir) {
			t.Errorf("%s is public: move it below internal/, or add it to testdata/public.txt if other programs need it", dir)
		}
	}
	for _, dir := range listed {
		if !slices.Contains(found, dir) {
			t.Errorf("the public package %s is missing", dir)
		}
	}
}
