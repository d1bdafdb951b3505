package atomicfile

import (
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/testutil/filetest"
)

func TestRemoveLeftovers(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "cluster.key")
	for _, name := range []string{".cluster.key123456", ".cluster.key.789", ".cluster.key.bak", ".cluster.key", "cluster.key1", ".other.key123"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte("secret"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Symlink("cluster.key1", filepath.Join(dir, ".cluster.key1")); err != nil {
		t.Fatal(err)
	}
	writing, err := os.Create(filepath.Join(dir, ".cluster.key42"))
	if err != nil {
		t.Fatal(err)
	}
	defer writing.Close()
	if err := lock(writing); err != nil {
		t.Fatal(err)
	}
	if err := Write(path, []byte("new")); err != nil {
		t.Fatal(err)
	}
	RemoveLeftovers(path)
	if b, err := os.ReadFile(path); err != nil || string(b) != "new" {
		t.Errorf("%q, %v", b, err)
	}
	if st, err := os.Stat(path); err != nil || st.Mode().Perm() != 0o600 {
		t.Errorf("%v, %v", st, err)
	}
	list, _ := os.ReadDir(dir)
	var names []string
	for _, e := range list {
		names = append(names, e.Name())
	}
	want := []string{".cluster.key", ".cluster.key.bak", ".cluster.key1", ".cluster.key42", ".other.key123", "cluster.key", "cluster.key1"}
	if !slices.Equal(names, want) {
		t.Errorf("left are %q, want %q", names, want)
	}
}

// A daemon with a user of its own may write the key of the cluster, and nothing else in its directory. What root writes stays that user's.
func TestWriteOfOtherUsers(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root to act as another user")
	}
	const nobody = 65534
	dir := t.TempDir()
	for d := dir; d != os.TempDir() && d != "/"; d = filepath.Dir(d) {
		filetest.Chmod(t, d, 0o755)
	}
	path := filepath.Join(dir, "cluster.key")
	if err := os.WriteFile(path, []byte("a long first line\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Chown(path, nobody, -1); err != nil {
		t.Fatal(err)
	}
	check := func(want string) {
		t.Helper()
		b, err := os.ReadFile(path)
		var st unix.Stat_t
		if serr := unix.Stat(path, &st); err != nil || serr != nil || string(b) != want || st.Uid != nobody || st.Mode&0o777 != 0o600 {
			t.Errorf("%q, %v, %v; owner %d, mode %o", b, err, serr, st.Uid, st.Mode)
		}
	}
	if err := Write(path, []byte("of root\n")); err != nil {
		t.Fatal(err)
	}
	check("of root\n")
	for _, text := range []string{"a longer text than before\n", "short\n"} {
		failed := make(chan error)
		go func() {
			runtime.LockOSThread() // which ends with this goroutine, as it has another user
			if _, _, e := unix.RawSyscall(unix.SYS_SETRESUID, nobody, nobody, nobody); e != 0 {
				failed <- e
				return
			}
			failed <- Write(path, []byte(text))
		}()
		if err := <-failed; err != nil {
			t.Fatal(err)
		}
		check(text)
	}
}
