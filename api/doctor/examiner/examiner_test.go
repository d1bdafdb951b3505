package examiner

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/filetest"
)

func TestRunDoctor(t *testing.T) {
	for _, tc := range []struct{ name, script, want string }{
		{"findings", `echo "[\"$*\"]"; echo advice >&2; exit 1`, `["doctor --json"]`},
		{"error", "echo needs root >&2; exit 2", "drover doctor failed (exit status 2): needs root"},
		{"endless output", "yes", "drover doctor failed (the output"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "drover")
			filetest.Write(t, path, "#!/bin/sh\n"+tc.script+"\n")
			filetest.Chmod(t, path, 0o755)
			out, err := runDoctor(t.Context(), path)
			if err != nil {
				out = []byte(err.Error())
			}
			if !strings.HasPrefix(string(out), tc.want) {
				t.Errorf("got %s, want %s", out, tc.want)
			}
		})
	}
}

func TestOnlyDirectorsMayRequest(t *testing.T) {
	serve := handler(func(name string) bool { return name == "d1" })
	for from, want := range map[string]string{"r1": "only directors may", "d1": "drover is installed neither in"} {
		if _, err := serve(t.Context(), from, nil); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", from, err, want)
		}
	}
}
