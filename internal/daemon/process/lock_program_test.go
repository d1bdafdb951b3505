package process

import (
	"errors"
	"os"
	"regexp"
	"testing"

	"golang.org/x/sys/unix"
)

func TestLocksOnlyTheProgram(t *testing.T) {
	err := lockProgram()
	defer func() { _ = unix.Munlockall() }()
	if errors.Is(err, unix.ENOMEM) || errors.Is(err, unix.EPERM) {
		t.Skip("needs CAP_IPC_LOCK: ", err)
	}
	program, programErr := os.Executable()
	smaps, readErr := os.ReadFile("/proc/self/smaps")
	if err := errors.Join(err, programErr, readErr); err != nil {
		t.Fatal(err)
	}
	locked := 0
	for _, m := range regexp.MustCompile(`(\S*)\nSize:(?s:.*?)VmFlags:(.* lo )?`).FindAllStringSubmatch(string(smaps), -1) {
		if (m[1] == program) != (m[2] != "") {
			t.Errorf("mapping of %q has the flags %q", m[1], m[2])
		} else if m[1] == program {
			locked++
		}
	}
	if locked < 2 {
		t.Errorf("%d mappings are locked, want at least code and data", locked)
	}
}
