package actions

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func runForTest(t *testing.T, args ...string) (status int, out, errs string) {
	t.Helper()
	var o, e strings.Builder
	status = run(t.Context(), args, strings.NewReader(""), &o, &e)
	return status, o.String(), e.String()
}

// The labs in the documentation run without a source checkout.
func TestBuiltInLabs(t *testing.T) {
	names := exampleNames()
	folders, err := filepath.Glob("../../examples/*/lab.yaml")
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range folders {
		if name := filepath.Base(filepath.Dir(path)); !slices.Contains(names, name) {
			t.Errorf("%s is not built in", name)
		}
	}
	if len(names) != len(folders) {
		t.Errorf("%d labs are built in, want %d: %q", len(names), len(folders), names)
	}
	t.Chdir(t.TempDir())
	for _, name := range []string{"one-director", "examples/one-director"} {
		dir, remove, err := unpackExample(name)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := loadLab(dir); err != nil {
			t.Error(err)
		}
		remove()
		if _, err := os.Stat(dir); err == nil {
			t.Errorf("%s was not removed", dir)
		}
	}
	if status, _, errs := runForTest(t, "run", "one-directr"); status != 2 || !strings.Contains(errs, `did you mean one-director?`) {
		t.Errorf("%d, %s", status, errs)
	}
}
