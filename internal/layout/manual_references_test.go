package layout

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// manualReference matches a page or section that a file names outside of a Markdown link: by its path, or as an argument of the doctor's
// function page. TestLinks covers the attribute "see" of keys, which becomes a link in the reference.
var manualReference = regexp.MustCompile(`(?:docs/|\bf\.page\(")([A-Za-z./-]+\.md)(?:#([a-z0-9_-]+))?`)

// The pages and sections that messages, comments, alerts, units, packages, the chart and manual pages name exist.
func TestReferencesToTheManual(t *testing.T) {
	const root = "../.."
	found, anchors := 0, filetest.Anchors{}
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && (d.Name() == "build" || d.Name() == ".git"):
			return fs.SkipDir
		case !d.Type().IsRegular():
			return nil
		}
		text := filetest.Read(t, path)
		if !strings.Contains(text, ".md") {
			return nil
		}
		for _, m := range manualReference.FindAllStringSubmatch(text, -1) {
			found++
			page := filepath.Join(root, "docs", m[1])
			if _, err := os.Stat(page); err != nil {
				t.Errorf("%s: %v", path, err)
			} else if m[2] != "" && !anchors.Has(t, page, m[2]) {
				t.Errorf("%s: %s has no section %s", path, m[1], m[2])
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if found < 50 {
		t.Errorf("found only %d references", found)
	}
}
