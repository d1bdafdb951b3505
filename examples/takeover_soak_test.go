//go:build lab && soak

package examples

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"
)

// TestTakeoverWithTwoHosts runs the lab from-keepalived in mode: priority, as docs/migrating.md describes it for sites without a third vote.
// The lab promotes a director that has just started.
func TestTakeoverWithTwoHosts(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS("from-keepalived")); err != nil {
		t.Fatal(err)
	}
	const witness = `, \{name: web1, .*\]`
	for _, edit := range []struct{ file, pattern, with string }{
		{"d1.yaml", witness, "]\n  mode: priority"},
		{"d2.yaml", witness, "]\n  mode: priority"},
		{"web1.yaml", `(?s)cluster:.*`, ""},
		{"lab.yaml", `.*\n.*\n.*voters, force.*\n`, ""},
	} {
		path, pattern := filepath.Join(dir, edit.file), regexp.MustCompile(edit.pattern)
		text, err := os.ReadFile(path)
		if err != nil || !pattern.Match(text) {
			t.Fatalf("%s lacks %s: %v", edit.file, pattern, err)
		}
		if err := os.WriteFile(path, pattern.ReplaceAllLiteral(text, []byte(edit.with)), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if out, status := labRun(t, nil, dir); status != 0 {
		t.Errorf("exit status %d\n%s", status, out)
	}
}
