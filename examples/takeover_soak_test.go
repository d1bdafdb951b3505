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
	const witness = `, \{name: web1, .*\]`
	twoHosts := []labEdit{
		{"d1.yaml", witness, "]\n  mode: priority"},
		{"d2.yaml", witness, "]\n  mode: priority"},
		{"web1.yaml", `(?s)cluster:.*`, ""},
		{"lab.yaml", `.*\n.*\n.*voters, force.*\n`, ""},
	}
	for _, tc := range []struct {
		name  string
		edits []labEdit
	}{
		{"promotion", nil},
		{"preemption", []labEdit{
			{"d2.yaml", `mode: priority`, "mode: priority\n  priority: 150\n  preempt: true"},
			{"lab.yaml", `promote, d2\], output: ".*"`, `status], output: "default  d2 "`},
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
