package metricstest

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/tooltest"
)

const folder = "../../../packaging/prometheus/"

// questions returns the expressions of the dashboard.
func questions(t *testing.T) (out []string) {
	t.Helper()
	var board struct {
		Panels []struct {
			Title   string
			Targets []struct{ Expr string }
		}
	}
	if err := json.Unmarshal([]byte(filetest.Read(t, folder+"drover-dashboard.json")), &board); err != nil {
		t.Fatal(err)
	}
	for _, p := range board.Panels {
		for _, x := range p.Targets {
			out = append(out, strings.NewReplacer("$job", "drover", "$__rate_interval", "1m").Replace(x.Expr))
		}
	}
	if len(out) < 10 {
		t.Fatalf("the dashboard has only %d expressions", len(out))
	}
	return out
}

// Alerts and dashboard use existing metrics.
func TestPackagedMetricsExist(t *testing.T) {
	page := filetest.Read(t, "../../../docs/metrics.md")
	for name, text := range map[string]string{"dashboard": strings.Join(questions(t), "\n"), "rules": filetest.Read(t, folder+"drover.rules.yaml")} {
		for _, m := range regexp.MustCompile(`drover_[a-z_]+`).FindAllString(text, -1) {
			if !strings.Contains(page, "| `"+strings.TrimSuffix(m, "_bucket")+"` |") {
				t.Errorf("%s: unknown metric %s", name, m)
			}
		}
	}
}

// Prometheus's own tool accepts both, and the alerts fire as expected.
//
//test:page-test
func TestPromtool(t *testing.T) {
	if testing.Short() {
		t.Skip("promtool takes several seconds")
	}
	tool := tooltest.Path(t, "promtool")
	rules := "groups:\n  - name: dashboard\n    rules:\n"
	for i, q := range questions(t) {
		rules += fmt.Sprintf("      - {record: \"question:%d\", expr: %q}\n", i, q)
	}
	board := filetest.Temp(t, "dashboard.yaml", rules)
	for _, args := range [][]string{{"check", "rules", folder + "drover.rules.yaml", board}, {"test", "rules", folder + "drover.rules.test.yaml"}} {
		if out, err := exec.CommandContext(t.Context(), tool, args...).CombinedOutput(); err != nil {
			t.Errorf("promtool %s: %v\n%s", strings.Join(args, " "), err, out)
		}
	}
}
