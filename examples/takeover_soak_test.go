//go:build lab && soak

package examples

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
)

// labEdit replaces the matches of a pattern in a file of a lab.
type labEdit struct{ file, pattern, with string }

func (e labEdit) apply(t *testing.T, dir string) {
	path, pattern := filepath.Join(dir, e.file), regexp.MustCompile(e.pattern)
	text, err := os.ReadFile(path)
	if err != nil || !pattern.Match(text) {
		t.Fatalf("%s lacks %s: %v", e.file, pattern, err)
	}
	if err := os.WriteFile(path, pattern.ReplaceAllLiteral(text, []byte(e.with)), 0o644); err != nil {
		t.Fatal(err)
	}
}

// TestTakeoverWithTwoHosts runs the lab from-keepalived in mode: priority, as docs/migrating.md describes it for two hosts.
// At its end, the VIP moves to a director that has just started.
//
//test:soak-scenarios
func TestTakeoverWithTwoHosts(t *testing.T) {
	t.Parallel()
	twoHosts := []labEdit{
		{"init.sh", ` --servers all`, ""},
		{"lab.yaml", `.*(web\d/drover|web\d, command: \[sh, init).*\n`, ""},
	}
	for _, tc := range []struct {
		name  string
		edits []labEdit
	}{
		{"promotion", nil},
		{"preemption", []labEdit{ // d2 starts last, and takes the VIP as soon as it has the connections
			{"init.sh", `\z`, `sed -i 's/priority: 149/priority: 200\n  preempt: true/' etc/director.yaml`},
			{"lab.yaml", `  - start: d2/drover\n`, ""},
			{"lab.yaml", `etc/site.yaml\]\}\n`, "etc/site.yaml]}\n  - start: d2/drover\n"},
			{"lab.yaml", `promote, d2\], output: ".*"`, `status], output: "default  d2 "`},
		}},
		{"tracker", []labEdit{
			{"keepalived.conf", `nopreempt`, ""},
			{"lab.yaml", `host: d2, command: \[drover, promote, d2\], output: ".*"`,
				`host: d1, command: [sh, -c, "touch /run/disabled; drover status"], output: "default  d2 "`},
		}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			if err := os.CopyFS(dir, os.DirFS("from-keepalived")); err != nil {
				t.Fatal(err)
			}
			for _, e := range slices.Concat(twoHosts, tc.edits) {
				e.apply(t, dir)
			}
			if out, status := labRun(t, nil, dir); status != 0 {
				t.Errorf("exit status %d\n%s", status, out)
			}
		})
	}
}
