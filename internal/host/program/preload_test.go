package program

import (
	"os"
	"path/filepath"
	"testing"
)

func TestInterpreters(t *testing.T) {
	script := filepath.Join(t.TempDir(), "check")
	if err := os.WriteFile(script, []byte("#! /bin/sh -e\ntrue\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	shell := interpreterOf(script)
	loader := interpreterOf(shell)
	if _, err := os.Stat(loader); err != nil || shell != "/bin/sh" || interpreterOf(loader) != "" {
		t.Errorf("the script needs %q and %q: %v", shell, loader, err)
	}
}
