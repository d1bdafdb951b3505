//go:build lab && soak

package examples

import (
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/pages"
)

// Every lab in the README runs in a fresh clone, with the commands and in the order given there.
//
//test:soak-recipes
func TestReadmeLabs(t *testing.T) {
	page, err := pages.Read("../README.md")
	if err != nil {
		t.Fatal(err)
	}
	n, labs := arrive(t), 0
	for _, c := range page.Commands {
		if c == "make demo" || inClone(c) && strings.Contains(c, " lab run ") {
			n.run(t, n.clone, "sh", "-c", c)
			labs++
		}
	}
	if labs == 0 {
		t.Errorf("the README has no lab, but %q", page.Commands)
	}
}
