package metricstest

import (
	"regexp"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// A new alert needs a failure in the lab that makes it fire.
func TestEveryAlertIsInTheLab(t *testing.T) {
	lab := filetest.Read(t, "../../../examples/testdata/alerts/lab.yaml")
	alerts := regexp.MustCompile(`- alert: (\w+)`).FindAllStringSubmatch(filetest.Read(t, folder+"drover.rules.yaml"), -1)
	if len(alerts) == 0 {
		t.Fatal("found no alerts")
	}
	for _, m := range alerts {
		if !regexp.MustCompile(`firing\.sh, .*\b` + m[1] + `\b`).MatchString(lab) {
			t.Errorf("examples/testdata/alerts/lab.yaml does not expect %s to fire", m[1])
		}
	}
}
