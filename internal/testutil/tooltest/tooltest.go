// Package tooltest finds the programs that tests need. A missing one skips a test, but fails it if the variable CI is set.
package tooltest

import (
	"os"
	"os/exec"
	"testing"
)

// Path returns the path of a program. It also searches /usr/sbin, which the PATH of an ordinary user lacks.
func Path(t testing.TB, program string) string {
	t.Helper()
	for _, name := range []string{program, "/usr/sbin/" + program} {
		if path, err := exec.LookPath(name); err == nil {
			return path
		}
	}
	Missing(t, "%s is not installed; make unit-tools installs the programs for tests", program)
	return ""
}

// Missing ends a test that lacks a program or one of its files.
func Missing(t testing.TB, format string, args ...any) {
	t.Helper()
	if os.Getenv("CI") != "" {
		t.Fatalf(format, args...)
	}
	t.Skipf(format, args...)
}
