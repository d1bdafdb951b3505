package unixsocket

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/nettest"
)

func TestCheck(t *testing.T) {
	path := filepath.Join(t.TempDir(), "s")
	nettest.Listen(t, "unix", path)
	uid, gid := os.Getuid(), os.Getgid()
	stranger := Account{Name: "web", UID: uid + 1, Groups: []int{gid + 1}}
	member := Account{Name: "web", UID: uid + 1, Groups: []int{gid + 1, gid}}
	for _, tc := range []struct {
		mode    os.FileMode
		account Account
		want    string // "": allowed
	}{
		{0o700, Account{Name: "owner", UID: uid}, ""},
		{0o777, stranger, ""},
		{0o660, member, ""},
		{0o755, member, "mode 0755: have its program create it with mode 0660 and a group of which web is a member"},
		{0o660, stranger, "user web may not connect to this socket of "},
		{0o707, member, "mode 0707"}, // the permissions of the group count, not those of others
	} {
		filetest.Chmod(t, path, tc.mode)
		err := Check(path, tc.account)
		if (err == nil) != (tc.want == "") || err != nil && !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%04o, %+v: got %v, want %q", tc.mode, tc.account, err, tc.want)
		}
		if gid != 0 && tc.mode == 0o660 && err != nil && !strings.Contains(err.Error(), "run usermod -aG ") {
			t.Errorf("got %v", err)
		}
	}
	if err := Check(path+"x", stranger); !errors.Is(err, unix.ENOENT) {
		t.Errorf("missing: got %v", err)
	}
	if err := Check(filepath.Dir(path), stranger); err == nil || err.Error() != "not a socket" {
		t.Errorf("directory: got %v", err)
	}
}

func TestExplain(t *testing.T) {
	for _, tc := range []struct {
		path string
		err  error
		want string
	}{
		{"/run/app.sock", unix.ECONNREFUSED, "connection refused: no program listens there"},
		{"/run/app.sock", unix.ENOENT, "no such file or directory"},
		{"/tmp/app.sock", unix.ENOENT, "no such file or directory: services with PrivateTmp have a /tmp of their own: use a socket below /run"},
		{"/run/user/1000/app.sock", unix.ENOENT, "no such file or directory: services with ProtectHome cannot access /run/user: use a socket in another directory below /run"},
	} {
		if err := Explain(tc.path, tc.err); err.Error() != tc.want || !errors.Is(err, tc.err) {
			t.Errorf("got %v, want %s", err, tc.want)
		}
	}
	if err := Explain("/run/app.sock", nil); err != nil {
		t.Errorf("got %v", err)
	}
}
