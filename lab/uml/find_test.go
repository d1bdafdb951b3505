package uml

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestFindReturnsAbsolutePaths(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	for _, name := range []string{"k/usr/bin/linux.uml", "k/usr/lib/uml/modules/6.1/modules.dep"} {
		if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o755), os.WriteFile(name, nil, 0o755)); err != nil {
			t.Fatal(err)
		}
	}
	if k, err := Find("k"); err != nil || k.Modules != filepath.Join(dir, "k/usr/lib/uml/modules") {
		t.Errorf("got %+v, %v", k, err)
	}
}
