package filetest

import (
	"regexp"
	"strings"
	"testing"
)

var (
	heading     = regexp.MustCompile(`^#+ +(.*)$`)
	notInAnchor = regexp.MustCompile(`[^\p{L}\p{N} _-]`)
)

// Anchors has the anchors that GitHub gives the headings of Markdown files, by path. It reads each file once.
type Anchors map[string]map[string]bool

// Has reports whether a file has a heading with an anchor.
func (a Anchors) Has(t testing.TB, path, anchor string) bool {
	t.Helper()
	if a[path] == nil {
		a[path] = make(map[string]bool)
		for line := range strings.SplitSeq(Read(t, path), "\n") {
			if m := heading.FindStringSubmatch(line); m != nil {
				a[path][strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-")] = true
			}
		}
	}
	return a[path][anchor]
}
