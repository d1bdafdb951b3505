package program

import (
	"os"
	"strings"
	"testing"
)

// TestReboots in packaging has the real sandbox.
func TestSandboxExplainsFailures(t *testing.T) {
	s := newSandbox("drover-director", t.TempDir())
	for _, tc := range []struct{ script, want string }{
		{"echo 'cannot create /etc/x: Read-only file system'; exit 1", "ReadWritePaths="},
		{"echo 'Read-only file system'", ""},
		{"seq 1000; echo 'No such file or directory: /dev/vda'; exit 1", "PrivateDevices=no"},
		{"echo '/root/x: not found'; exit 1", ""},
	} {
		c := New(t.Context(), nil, []string{"SCRIPT=" + tc.script}, "sh", "-c", `eval "$SCRIPT"`)
		c.sandbox = s
		_ = c.Run()
		denied, recorded := tc.want != "", Denials(s.dir, s.unit, os.Getpid())
		if !strings.Contains(c.Words(), tc.want) || strings.Contains(c.Words(), "sandbox") != denied || (len(recorded) == 1) != denied {
			t.Errorf("%s: %q, recorded: %v", tc.script, c.Words(), recorded)
		}
		if stale := Denials(s.dir, s.unit, os.Getpid()+1); len(stale) > 0 {
			t.Errorf("the next process has %v", stale)
		}
	}
}
