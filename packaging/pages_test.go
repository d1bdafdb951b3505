package packaging

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/filetest"
)

var link = regexp.MustCompile(`\]\(([^)#]*)(?:#([^)]*))?\)`)

// All links in the installed pages have an existing target.
func TestLinks(t *testing.T) {
	if testing.Short() {
		t.Skip("takes long")
	}
	doc := stage(t, "/usr") + "/usr/share/doc/drover"
	links, anchors := 0, filetest.Anchors{}
	for _, path := range files(t, doc) {
		if !strings.HasSuffix(path, ".md") {
			continue
		}
		text := filetest.Read(t, doc+path)
		for _, m := range link.FindAllStringSubmatch(text, -1) {
			if strings.Contains(m[1], "://") {
				continue
			}
			links++
			to := doc + path
			if m[1] != "" {
				to = filepath.Join(filepath.Dir(to), m[1])
			}
			if _, err := os.Stat(to); err != nil {
				t.Errorf("%s: %v", path, err)
			} else if m[2] != "" && !anchors.Has(t, to, m[2]) {
				t.Errorf("%s: %s has no heading for #%s", path, m[1], m[2])
			}
		}
	}
	if links < 20 {
		t.Errorf("only %d links were found", links)
	}
}
