package packaging

import (
	"os/exec"
	"strings"
	"testing"
)

// Packages contain the licenses of all modules that are linked into the programs.
func TestLicenses(t *testing.T) {
	if testing.Short() {
		t.Skip("takes long")
	}
	out, err := exec.CommandContext(t.Context(), "./licenses.sh").Output()
	if err != nil {
		t.Fatal(err)
	}
	text := string(out)
	modules := strings.Fields(run(t, "go", "list", "-deps", "-f", "{{with .Module}}{{if not .Main}}{{.Path}}@{{.Version}}{{end}}{{end}}", "../cmd/..."))
	if len(modules) < 100 { // including repetitions
		t.Fatalf("only %d packages of other modules", len(modules))
	}
	for _, m := range modules {
		if want := "==== " + strings.Replace(m, "@", " ", 1) + ": "; !strings.Contains(text, want) {
			t.Errorf("no license for %s", m)
		}
	}
	for _, want := range []string{"==== Go: LICENSE", "google.golang.org/grpc ", ": NOTICE.txt", "Mozilla Public License", "Apache License"} {
		if !strings.Contains(text, want) {
			t.Errorf("%q is missing", want)
		}
	}
}
