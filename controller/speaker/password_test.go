package speaker

import (
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/conf/bgpconf"
	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// A password file that disappears, or is empty while it is rewritten, does not affect the session; a new password does.
func TestPasswordFileGone(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "password")
	write := func(s string) {
		t.Helper()
		filetest.Write(t, path, s)
	}
	plain, locked := netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2")
	o := &bgpconf.Options{AS: 65001, Peers: []bgpconf.Peer{{Address: plain, AS: 65000, Port: 179}, {Address: locked, AS: 65000, Port: 179, PasswordFile: path}}}
	self, routes := netip.MustParseAddr("10.0.0.5"), []Route{{Prefix: netip.MustParsePrefix("198.51.100.10/32")}}
	var routers routerState
	srv := NewServer(&routers, "test", slog.New(slog.DiscardHandler))
	known := make(passwords)
	for _, step := range []struct {
		name     string
		change   func()
		peers    int
		password string
		problem  bool
	}{
		{"missing from the start", func() {}, 1, "", true},
		{"written", func() { write("one\n") }, 2, "one", false},
		{"removed", func() { os.Remove(path) }, 2, "one", true},
		{"empty", func() { write("") }, 2, "one", true},
		{"empty, and another director", func() { clear(known) }, 2, "one", true},
		{"another password", func() { write("two") }, 2, "two", false},
	} {
		step.change()
		config, err := configFor(o, self, routes, known)
		if (err != nil) != step.problem || err != nil && !strings.Contains(err.Error(), path) {
			t.Errorf("%s: %v", step.name, err)
		}
		srv.accept(t.Context(), config)
		got := routers.config.Load()
		if len(got.Routes) != 1 || len(got.Peers) != step.peers || got.Peers[0] != (Peer{Address: plain, AS: 65000, Port: 179}) {
			t.Errorf("%s: %+v", step.name, got)
		}
		if step.peers == 2 && got.Peers[1] != (Peer{Address: locked, AS: 65000, Port: 179, Password: step.password}) {
			t.Errorf("%s: %+v", step.name, got.Peers[1])
		}
		st, err := srv.status(t.Context())
		if err != nil || (step.peers == 1) != (len(st.Peers) == 1 && st.Peers[0].Address == locked && st.Peers[0].Why != "") {
			t.Errorf("%s: %+v, %v", step.name, st, err)
		}
	}
}
