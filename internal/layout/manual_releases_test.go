package layout

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/filetest"
)

var (
	// smallNumber matches a number from 0.1 on that is not a part of an address or another number, with the word that follows it.
	smallNumber = regexp.MustCompile(`(?:^|[\s(])(0\.[1-9]\d?(?:\.\d+)?)(?:\s+([\pL%]+)|[,;:)']|\.(?:\s|$))`)
	// quantityWords follow a quantity, or the start of a range.
	quantityWords = []string{"s", "ms", "µs", "%", "MB", "MiB", "to"}
	// measurementPages state the release that was measured.
	measurementPages = []string{"performance.md", "measurements.md"}
)

// releasesIn returns the numbers in a text that look like releases of Drover.
func releasesIn(text string) (releases []string) {
	for _, m := range smallNumber.FindAllStringSubmatch(text, -1) {
		if !slices.Contains(quantityWords, m[2]) {
			releases = append(releases, m[1])
		}
	}
	return releases
}

func TestReleasesIn(t *testing.T) {
	for text, want := range map[string]string{
		"can upgrade from 0.10, and":                     "0.10",
		"0.8\nrejects the key of 0.9's file":             "0.8 0.9",
		"Drover 0.11.0 has it (since 0.7), unlike 0.6.":  "0.11.0 0.7 0.6",
		"0.5 s, 0.3 to 0.6\ns, 0.3 %, 0.2s, 10.0.0.1 or": "",
	} {
		if got := strings.Join(releasesIn(text), " "); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}

// The manual describes the current product. Notes on a release belong in the changelog, where they do not become stale.
func TestManualNamesNoRelease(t *testing.T) {
	for _, pattern := range []string{"README.md", "docs/*.md", "docs/reference/*.md"} {
		pages, err := filepath.Glob("../../" + pattern)
		if err != nil || len(pages) == 0 {
			t.Fatalf("%s: no pages: %v", pattern, err)
		}
		for _, page := range pages {
			releases := releasesIn(filetest.Read(t, page))
			if len(releases) > 0 && !slices.Contains(measurementPages, filepath.Base(page)) {
				t.Errorf("%s names the releases %q; move such notes to CHANGELOG.md, or give the number a unit", page, releases)
			}
		}
	}
}
