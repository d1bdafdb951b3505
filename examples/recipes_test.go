package examples

import (
	"regexp"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// The lab with real servers runs the alternative checks of the recipes. TestServerRecipes runs the fenced blocks, and the check for
// SIP.
func TestRecipesAreInTheLab(t *testing.T) {
	lab := filetest.Read(t, "testdata/soak/applications/director.yaml")
	page := regexp.MustCompile("(?s)```.*?```").ReplaceAllString(filetest.Read(t, "../docs/recipes.md"), "")
	recipes := regexp.MustCompile(`(?m)^    checks:\n(      .*\n)+`).FindAllString(page, -1)
	if len(recipes) < 4 {
		t.Errorf("found only %d recipes", len(recipes))
	}
	for _, recipe := range recipes {
		if !strings.Contains(lab, recipe) && !strings.Contains(recipe, "SIP/2.0") {
			t.Errorf("the lab lacks this recipe:\n%s", recipe)
		}
	}
}
