//go:build lab && soak

package examples

import (
	"regexp"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/doccode"
	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// Every lab in the README runs in a fresh clone, with the commands and in the order given there.
//
//test:soak-recipes
func TestReadmeLabs(t *testing.T) {
	page, err := doccode.Read("../README.md")
	if err != nil {
		t.Fatal(err)
	}
	n, labs := arrive(t), 0
	for _, c := range page.Commands {
		if c == "make demo" || inClone(c) && strings.Contains(c, " lab run ") {
			out := n.run(t, n.clone, "sh", "-c", c)
			labs++
			if c == "make demo" {
				checkExcerpt(t, out)
			}
		}
	}
	if labs == 0 {
		t.Errorf("the README has no lab, but %q", page.Commands)
	}
}

// checkExcerpt checks that the output of make demo has the lines that the README shows, in their order and apart from their figures.
func checkExcerpt(t *testing.T, out string) {
	t.Helper()
	_, excerpt, found := strings.Cut(filetest.Read(t, "../README.md"), "from the output of `make demo`:\n\n")
	if !found {
		t.Fatal("the README has no excerpt from the output of make demo")
	}
	excerpt, _, _ = strings.Cut(excerpt, "\n\n")
	figure := regexp.MustCompile(`\b[0-9.]+(m?s)?\b`)
	plain := func(text string) string { return strings.Join(strings.Fields(figure.ReplaceAllString(text, "N")), " ") }
	rest := plain(out)
	for line := range strings.Lines(excerpt) {
		_, rest, found = strings.Cut(rest, plain(line))
		if !found {
			t.Fatalf("the output of make demo lacks %q:\n%s", line, out)
		}
	}
}
