package importtest

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/drover-lb/drover/cli/importer"
	"github.com/drover-lb/drover/cli/importer/proxymodel"
	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// Exact reports whether --strict accepts the import.
func (r Result) Exact() bool {
	report := r.Site.Report()
	return report.Count(importer.Translated) == len(report) && len(r.Site.Closures) == 0
}

// ExpectNamed imports a text that must be exact. The report must name all lines that end with "# named", and no others.
func ExpectNamed(t *testing.T, read func(path string) (*proxymodel.Site, error), text string) {
	t.Helper()
	r := Import(t, read, text)
	if !r.Exact() {
		t.Errorf("the import is not exact:\n%s", r.Text)
	}
	report := strings.Join(append(r.Site.Differences(), r.Site.UnneededLines()...), "\n")
	for i, line := range strings.Split(text, "\n") {
		found := regexp.MustCompile(fmt.Sprintf(`old\.conf:%d\b.*`, i+1)).FindString(report)
		if (found != "") != strings.HasSuffix(line, "# named") {
			t.Errorf("%s: the report has %q", line, found)
		}
	}
}

// Damage imports a text many times, each time with the words of one line cut short or ending in a wrong value. The result must be an error
// or a valid configuration.
func Damage(t *testing.T, read func(path string) (*proxymodel.Site, error), text string) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "old.conf")
	for _, at := range regexp.MustCompile(`[ =][^\s;{}#=]+`).FindAllStringIndex(text, -1) {
		rest := text[at[1]+strings.IndexAny(text[at[1]:]+"\n", ";{\n"):]
		for _, value := range []string{"", "0", "512"} {
			damaged := text[:at[0]+1] + value + rest
			filetest.Write(t, path, damaged)
			if s, err := read(path); err == nil && len(s.Listeners) > 0 {
				if _, _, err := s.Document(); err != nil {
					t.Fatalf("%v\n%s", err, damaged)
				}
			}
		}
	}
}
