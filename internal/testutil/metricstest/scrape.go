package metricstest

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/testutil/nettest"
)

// Scrape makes Debian's Prometheus scrape a daemon, with the packaged alerts, and waits until all rules are evaluated and the
// result of a query contains want.
func Scrape(t *testing.T, at, question, want string) {
	t.Helper()
	program, err := exec.LookPath("prometheus")
	if err != nil {
		t.Fatal("prometheus is not installed: make page-test does that")
	}
	api, dir := nettest.Free(t).String(), t.TempDir()
	rules := packaged(t, "prometheus/drover.rules.yaml")
	config := filepath.Join(dir, "prometheus.yaml")
	if err := os.WriteFile(config, fmt.Appendf(nil, `
global: {scrape_interval: 500ms, scrape_timeout: 500ms, evaluation_interval: 500ms}
rule_files: ["%s"]
scrape_configs: [{job_name: drover, static_configs: [{targets: ["%s"]}]}]
`, rules, at), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(program, "--config.file="+config, "--storage.tsdb.path="+filepath.Join(dir, "tsdb"), "--web.listen-address="+api)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() {
		cmd.Process.Kill()
		cmd.Wait()
	}()
	ask := func(path string) string {
		res, err := http.Get("http://" + api + "/api/v1/" + path)
		if err != nil {
			return err.Error()
		}
		defer res.Body.Close()
		b, _ := io.ReadAll(res.Body)
		return string(b)
	}
	for end := time.Now().Add(time.Minute); ; time.Sleep(100 * time.Millisecond) {
		up, answer, health := ask("query?query=up==1"), ask("query?query="+question), ask("rules")
		if strings.Contains(up, `"job":"drover"`) && strings.Contains(answer, want) && strings.Contains(health, `"health":"ok"`) &&
			!strings.Contains(health, `"health":"err"`) && !strings.Contains(health, `"health":"unknown"`) {
			return
		}
		if time.Now().After(end) {
			t.Fatalf("up: %s\n%s: %s\nrules: %.2000s", up, question, answer, health)
		}
	}
}

// packaged returns the absolute path of a file below packaging. Prometheus ignores rule files that do not exist.
func packaged(t *testing.T, name string) string {
	t.Helper()
	dir, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	for ; dir != "/"; dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			break
		}
	}
	path := filepath.Join(dir, "packaging", name)
	if _, err := os.Stat(path); err != nil {
		t.Fatal(err)
	}
	return path
}
