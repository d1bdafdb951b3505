package textfile

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/testutil/filetest"
)

func TestReadFileAcceptsOnlySmallRegularFiles(t *testing.T) {
	dir := t.TempDir()
	write := func(name string, size int, mode os.FileMode) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(strings.Repeat("x", size)), mode); err != nil {
			t.Fatal(err)
		}
		filetest.Chmod(t, path, mode)
		return path
	}
	fifo := filepath.Join(dir, "fifo")
	if err := unix.Mkfifo(fifo, 0o600); err != nil {
		t.Fatal(err)
	}
	link := filepath.Join(dir, "link")
	if err := os.Symlink(write("small", 10, 0o644), link); err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct{ path, plain, secret string }{
		{write("private", 10, 0o600), "", ""},
		{write("group", 10, 0o640), "", ""},
		{write("written-by-group", 10, 0o660), "", "mode 0660 lets others read or write it, must be 0600, or 0640 at most"},
		{link, "", "mode 0644 lets others read or write it"},
		{write("large", 11, 0o600), "exceeds the limit of 10 bytes", "exceeds the limit of 10 bytes"},
		{fifo, "is not a regular file", "is not a regular file"},
		{"/dev/zero", "is not a regular file", "is not a regular file"},
		{dir, "is not a regular file", "is not a regular file"},
		{dir + "/none", "no such file", "no such file"},
	} {
		for what, read := range map[string]func(string, int) ([]byte, error){"file": ReadFile, "secret": ReadSecret} {
			want := tc.plain
			if what == "secret" {
				want = tc.secret
			}
			b, err := read(tc.path, 10)
			if want == "" && (err != nil || len(b) != 10) || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
				t.Errorf("%s %s: %d bytes, %v, want %q", what, tc.path, len(b), err, want)
			}
		}
	}
}
