package layout

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var (
	link     = regexp.MustCompile(`\]\(([^)\s]*)\)`)
	heading  = regexp.MustCompile(`^#+ +(.*)$`)
	inAnchor = regexp.MustCompile(`[^\p{L}\p{N} _-]`)
)

// anchors returns the anchors that GitHub gives the headings of a page.
func anchors(page string) map[string]bool {
	out := make(map[string]bool)
	for line := range strings.SplitSeq(page, "\n") {
		if !strings.HasPrefix(line, "#") { // much faster than the pattern
			continue
		}
		if m := heading.FindStringSubmatch(line); m != nil {
			out[strings.ReplaceAll(inAnchor.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-")] = true
		}
	}
	return out
}

// Links between the pages of the manual lead to a file and a heading that exist.
func TestLinks(t *testing.T) {
	root := "../.."
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && (d.Name() == "build" || d.Name() == ".git"):
			return fs.SkipDir
		case filepath.Ext(path) != ".md":
			return nil
		}
		b, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		for _, m := range link.FindAllStringSubmatch(string(b), -1) {
			if strings.Contains(m[1], ":") {
				continue // another site
			}
			file, anchor, _ := strings.Cut(m[1], "#")
			target, page := filepath.Join(filepath.Dir(path), file), b
			if file == "" {
				target = path
			} else if page, err = os.ReadFile(target); err != nil {
				if fi, statErr := os.Stat(target); statErr != nil || !fi.IsDir() {
					t.Errorf("%s: %s: %v", path, m[1], err)
				}
				continue
			}
			if anchor != "" && !anchors(string(page))[anchor] {
				t.Errorf("%s: %s: %s has no such heading", path, m[1], target)
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}
