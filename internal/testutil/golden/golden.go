// Package golden compares what tests print with files in testdata.
package golden

import (
	"flag"
	"os"
	"path/filepath"
	"testing"
)

// Update is the flag -update: rewrite the files instead of comparing.
var Update = flag.Bool("update", false, "write the expected output of tests to testdata")

// Check compares got with the file testdata/name.
func Check(t *testing.T, name, got string) {
	t.Helper()
	path := filepath.Join("testdata", name)
	if *Update {
		if err := os.WriteFile(path, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if got != string(want) {
		t.Errorf("%s (-update rewrites it): got\n%s\nwant\n%s", path, got, want)
	}
}
