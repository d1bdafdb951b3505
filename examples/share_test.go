//go:build lab

package examples

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

// Guests that share a directory at the same time run their own commands, and leave only the files of these commands.
func TestGuestsShareADirectory(t *testing.T) {
	t.Parallel()
	share, program := t.TempDir(), drover(t)
	var guests sync.WaitGroup
	for _, name := range []string{"first", "second"} {
		guests.Go(func() {
			out, err := exec.CommandContext(t.Context(), program, "lab", "exec", "--memory", "256", "--share", share, "--",
				"sh", "-c", `echo "I am $0"; : >"$1"`, name, filepath.Join(share, name)).CombinedOutput()
			if err != nil || !strings.Contains(string(out), "I am "+name) {
				t.Errorf("%s: %v\n%s", name, err, out)
			}
		})
	}
	guests.Wait()
	if files, err := os.ReadDir(share); err != nil || len(files) != 2 {
		t.Errorf("the directory has %v, want first and second: %v", files, err)
	}
}
