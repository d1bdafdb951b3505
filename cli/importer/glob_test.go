package importer

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/testutil/filetest"
)

func TestGlob(t *testing.T) {
	dir := filepath.Join(t.TempDir(), ".copy [1]")
	for _, name := range []string{"a.conf", "_b.conf", ".c.conf", "[!d]", "site/x", "site-2/x", ".old/x"} {
		filetest.Write(t, filepath.Join(dir, name), "")
	}
	for name, tc := range map[string]struct{ pattern, want string }{
		"hidden files":      {"*.conf", "_b.conf a.conf"},
		"leading dot":       {".*.conf", ".c.conf"},
		"negation":          {"[!_]*.conf", "a.conf"},
		"escaped bracket":   {`\[!d]`, "[!d]"},
		"order of paths":    {"*/x", "site-2/x site/x"},
		"files as parents":  {"*/*", "site-2/x site/x"},
		"missing directory": {"none/*", ""},
		"missing file":      {"none", ""},
		"absolute":          {filepath.Dir(dir) + "/.copy*/a.conf", "a.conf"},
		"class":             {"[[:alpha:]].conf", "classes such as [:digit:] are not supported; use a range such as [0-9]"},
		"invalid":           {"[a", `"[a" is not a valid pattern`},
	} {
		t.Run(name, func(t *testing.T) {
			paths, err := Glob(dir, tc.pattern)
			got := strings.ReplaceAll(strings.Join(paths, " "), dir+"/", "")
			if err != nil {
				got = err.Error()
			}
			if got != tc.want {
				t.Errorf("got %q, want %q", got, tc.want)
			}
		})
	}
}

// The files in it might restrict access.
func TestGlobReportsUnreadableDirectory(t *testing.T) {
	dir := t.TempDir()
	filetest.Chmod(t, dir, 0)
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	const nobody = 65534
	_ = unix.Setfsuid(nobody) // root could read it; for other users, this has no effect
	paths, err := Glob(dir, "*.conf")
	_ = unix.Setfsuid(os.Geteuid())
	if !errors.Is(err, fs.ErrPermission) {
		t.Errorf("got %q, %v", paths, err)
	}
}
