//go:build soak

package packaging

import (
	"encoding/json"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// Debian's Go is older than the version that go.mod requires, and is configured not to fetch newer versions automatically.
//
//test:packages-test
func TestOlderGoFetchesTheRequiredOne(t *testing.T) {
	root, err := filepath.Abs("..")
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("GOTOOLCHAIN", "local")
	t.Setenv("GOFLAGS", "-mod=mod")
	t.Chdir(t.TempDir())
	run(t, "go", "mod", "init", "example.org/none")
	target := strings.Fields(run(t, "go", "env", "GOHOSTOS", "GOHOSTARCH"))
	out, err := exec.CommandContext(t.Context(), "go", "mod", "download", "-json", "golang.org/toolchain@v0.0.1-go1.21.13."+strings.Join(target, "-")).Output()
	if err != nil {
		t.Fatalf("cannot fetch an older Go: %v\n%s", err, out)
	}
	var older struct{ Dir string }
	if err := json.Unmarshal(out, &older); err != nil {
		t.Fatal(err)
	}
	run(t, "find", older.Dir+"/bin", older.Dir+"/pkg/tool", "-type", "f", "-exec", "chmod", "+x", "{}", "+")
	t.Chdir(root)
	lines := strings.Fields(run(t, "packaging/go.sh", filepath.Join(older.Dir, "bin/go")))
	found := lines[len(lines)-1]
	required := "go" + strings.TrimSpace(run(t, "sed", "-n", "s/^go //p", "go.mod"))
	if got := strings.TrimSpace(run(t, found, "env", "GOVERSION")); got != required {
		t.Errorf("go.sh returned %s, which is %s, instead of %s", found, got, required)
	}
}
