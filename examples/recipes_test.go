package examples

import (
	"regexp"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/filetest"
)

// The lab with real servers runs every recipe of the manual.
func TestRecipesAreInTheLab(t *testing.T) {
	lab := filetest.Read(t, "testdata/soak/applications/director.yaml")
	recipes := regexp.MustCompile(`(?m)^    checks:\n(      .*\n)+`).FindAllString(filetest.Read(t, "../docs/services.md"), -1)
	if len(recipes) < 6 {
		t.Errorf("found only %d recipes", len(recipes))
	}
	for _, recipe := range recipes {
		if !strings.Contains(lab, recipe) {
			t.Errorf("the lab lacks this recipe:\n%s", recipe)
		}
	}
}
