//go:build lab

package examples

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// withReports returns the arguments of a lab run with --out, and the directory in which the lab writes its reports.
func withReports(t *testing.T, args []string) (_ []string, reports string) {
	t.Helper()
	name := filepath.Base(args[len(args)-1])
	if i := slices.Index(args, "--out"); i >= 0 {
		return args, filepath.Join(args[i+1], name)
	}
	dir, err := os.MkdirTemp("", "drover-reports-") // other users cannot enter t.TempDir
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	if err := os.Chmod(dir, 0o777); err != nil {
		t.Fatal(err)
	}
	return append([]string{"--out", dir}, args...), filepath.Join(dir, name)
}

// keepIfFailed copies the output and the reports of a lab to build/logs if the test fails.
func keepIfFailed(t *testing.T, reports string, output []byte) {
	t.Cleanup(func() {
		if !t.Failed() {
			return
		}
		parent := filepath.Join(filepath.Dir(drover(t)), "logs")
		if err := os.MkdirAll(parent, 0o755); err != nil {
			t.Fatal(err)
		}
		dir, err := os.MkdirTemp(parent, filepath.Base(reports)+"-") // a lab can fail in several tests and rounds
		if err != nil {
			t.Fatal(err)
		}
		t.Log("logs of the lab:", dir)
		if err := os.WriteFile(filepath.Join(dir, "output.log"), output, 0o644); err != nil {
			t.Error(err)
		}
		if err := os.CopyFS(dir, os.DirFS(reports)); err != nil {
			t.Log("the lab has no reports:", err)
		}
	})
}
