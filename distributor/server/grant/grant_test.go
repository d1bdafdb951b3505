package grant

import (
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/api/apisocket"
	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// The user becomes the owner of the files that a distributor writes, but not of files that another user could have replaced.
func TestTo(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root to change owners")
	}
	const unprivileged = 65534
	dir := t.TempDir()
	open := filepath.Join(dir, "open")
	if err := os.Mkdir(open, 0o755); err != nil {
		t.Fatal(err)
	}
	filetest.Chmod(t, open, 0o777)
	file := func(path string) string {
		filetest.Write(t, path, strings.Repeat("A", 43)+"=\n")
		return path
	}
	owner := func(path string) int {
		var st unix.Stat_t
		if err := unix.Lstat(path, &st); err != nil {
			t.Fatal(err)
		}
		return int(st.Uid)
	}
	path, socket, secret := filepath.Join(dir, "distributor.yaml"), filepath.Join(dir, "run", "distributor.sock"), file(filepath.Join(dir, "secret"))
	link := filepath.Join(dir, "link.log")
	if err := os.Symlink(secret, link); err != nil {
		t.Fatal(err)
	}
	for log, want := range map[string]int{filepath.Join(dir, "new.log"): unprivileged, file(filepath.Join(dir, "old.log")): unprivileged, file(filepath.Join(open, "log")): 0, link: 0} {
		text := "distributor: {socket: " + socket + ", access_log: " + log + "}\nlisteners: [{address: 127.0.0.1, port: 8080}]\nroutes: [{answer: 404}]\n" +
			"cluster: {name: edge1, address: 127.0.0.1, key_file: cluster.key, voters: [{name: d1, address: 127.0.0.2}]}\n"
		filetest.Write(t, path, text)
		key := file(filepath.Join(dir, "cluster.key"))
		if err := To("nobody", path); err != nil {
			t.Fatal(err)
		}
		if got := owner(log); got != want {
			t.Errorf("%s belongs to %d, want %d", log, got, want)
		}
		if got := owner(key); got != unprivileged {
			t.Errorf("the key belongs to user %d", got)
		}
	}
	if owner(secret) != 0 {
		t.Error("the target of a link has another owner")
	}

	l, err := apisocket.Listen(socket)
	if err != nil {
		t.Fatal(err)
	}
	if at := filepath.Join(dir, "run", "distributor.d"); owner(at) != unprivileged || owner(filepath.Join(at, "distributor.sock")) != 0 {
		t.Errorf("%s belongs to %d", at, owner(at))
	}
	c, err := net.Dial("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	c.Close()
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
}
