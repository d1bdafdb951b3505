//test:first

package keyfile

import (
	"crypto/tls"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/api/agentconf"
	"github.com/drover-lb/drover/cluster/tickets"
	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// memory is a folder on a file system in memory.
func memory(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("/dev/shm", "drover-keyfile-")
	if err != nil {
		t.Skip(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	return dir
}

func TestServerReadsWhatIsWritten(t *testing.T) {
	dir := memory(t)
	c := &agentconf.TicketsConfig{Format: tickets.Nginx, Path: dir + "/keys/site", Timeout: 20 * time.Second,
		Reload: []string{"/bin/sh", "-c", "test -e " + dir + "/up || { echo not running; exit 3; }; echo >> " + dir + "/reloads"}}
	w := New(c, dir+"/unread")
	if !w.Missing() || w.Unread() {
		t.Fatal("there is something before the first key")
	}
	set := tickets.New(tickets.Version{}, tickets.DefaultPolicy, 0)
	if err := w.Write(set.Window()); err != nil {
		t.Fatal(err)
	}
	names, err := filepath.Glob(dir + "/keys/*")
	hidden, _ := filepath.Glob(dir + "/keys/.*")
	if err != nil || len(names) != 3 || len(hidden) != 0 || w.Missing() {
		t.Errorf("files: %v %v, %v", names, hidden, err)
	}
	for _, name := range names {
		if st, err := os.Stat(name); err != nil || st.Mode() != 0o600 || st.Size() != tickets.KeySize {
			t.Errorf("%s: %v, %v", name, st, err)
		}
	}
	if err := w.Reload(t.Context()); err == nil || !strings.HasSuffix(err.Error(), "exit status 3: not running") || !w.Unread() {
		t.Errorf("a reload that fails: %v, unread %t", err, w.Unread())
	}
	w = New(c, dir+"/unread") // the agent is started again
	if err := w.Write(set.Window()); err != nil || !w.Unread() {
		t.Errorf("a failed reload is forgotten, %v", err)
	}
	filetest.Write(t, dir+"/up", "")
	if err := w.Reload(t.Context()); err != nil || w.Unread() {
		t.Errorf("%v, unread %t", err, w.Unread())
	}
	if err := w.Write(set.Window()); err != nil || w.Unread() {
		t.Errorf("the same keys once more: %v, unread %t", err, w.Unread())
	}
	set.Rotate(0)
	if err := w.Write(set.Window()); err != nil || !w.Unread() {
		t.Errorf("other keys: %v, unread %t", err, w.Unread())
	}
	c.Reload, c.Timeout = []string{"/bin/sleep", "60"}, 100*time.Millisecond
	if err := w.Reload(t.Context()); err == nil || err.Error() != "/bin/sleep: timed out after 100ms" {
		t.Errorf("one that hangs: %v", err)
	}
}

func TestStartRemovesLeftovers(t *testing.T) {
	path := filepath.Join(t.TempDir(), "keys")
	leftover := filepath.Join(filepath.Dir(path), ".keys.8410372") // of version 0.2
	filetest.Write(t, leftover, "secret")
	New(&agentconf.TicketsConfig{Format: tickets.Raw, Path: path}, "")
	if _, err := os.Stat(leftover); !os.IsNotExist(err) {
		t.Errorf("%s is still there: %v", leftover, err)
	}
}

func TestKeysStayOffDisks(t *testing.T) {
	dir := t.TempDir()
	var st unix.Statfs_t
	if err := unix.Statfs(dir, &st); err != nil || st.Type == unix.TMPFS_MAGIC {
		t.Skip("temporary files are in memory here")
	}
	w := New(&agentconf.TicketsConfig{Format: tickets.Raw, Path: dir + "/keys"}, dir+"/unread")
	keys := tickets.New(tickets.Version{}, tickets.DefaultPolicy, 0).Window()
	if err := w.Write(keys); err == nil || !strings.Contains(err.Error(), "is on a disk") || !w.Missing() {
		t.Errorf("%v, missing %t", err, w.Missing())
	}
	w.c.Disk = true
	if err := w.Write(keys); err != nil || w.Missing() || w.Unread() {
		t.Errorf("%v, missing %t", err, w.Missing())
	}
}

func TestSite(t *testing.T) {
	s := httptest.NewUnstartedServer(http.NotFoundHandler())
	s.Config.ErrorLog = log.New(io.Discard, "", 0)
	s.TLS = &tls.Config{}
	s.StartTLS()
	defer s.Close()
	w := New(&agentconf.TicketsConfig{Site: s.Listener.Addr().String()}, "")
	if names, err := w.Site(t.Context()); err != nil || names != "127.0.0.1 ::1 *.example.com example.com" && names != "*.example.com 127.0.0.1 ::1 example.com" {
		t.Errorf("%q, %v", names, err)
	}
	for _, ask := range []tls.ClientAuthType{tls.RequestClientCert, tls.RequireAnyClientCert} {
		for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
			s := httptest.NewUnstartedServer(http.NotFoundHandler())
			s.Config.ErrorLog = log.New(io.Discard, "", 0)
			s.TLS = &tls.Config{ClientAuth: ask, MaxVersion: version}
			s.StartTLS()
			defer s.Close()
			w := New(&agentconf.TicketsConfig{Site: s.Listener.Addr().String()}, "")
			if _, err := w.Site(t.Context()); err == nil {
				t.Errorf("%s, %s: it may share keys", ask, tls.VersionName(version))
			}
			w.c.Clients = true
			if _, err := w.Site(t.Context()); err != nil {
				t.Errorf("%s, %s: %v", ask, tls.VersionName(version), err)
			}
		}
	}
	s.Close()
	if names, err := w.Site(t.Context()); names != "" || err != nil {
		t.Errorf("no server: %q, %v", names, err)
	}
}
