package speaker

import (
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"net/netip"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/conf/bgpconf"
	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/nettest"
)

// If the file no longer names any routers, their sessions end.
func TestRoutersRemovedFromFile(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "s")
	configs := make(chan Config, 100)
	nettest.ServeHTTP(t, socket, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var o Config
		if err := json.NewDecoder(r.Body).Decode(&o); err != nil {
			t.Error(err)
		}
		configs <- o
		_ = json.NewEncoder(w).Encode(Status{})
	}))
	vip := netip.MustParsePrefix("198.51.100.10/32")
	updater := NewUpdater(netip.MustParseAddr("10.0.0.5"), slog.New(slog.DiscardHandler))
	ctx, stop := context.WithTimeout(t.Context(), 30*time.Second)
	defer stop()
	delivered := updater.Set(&bgpconf.Options{AS: 65001, Socket: socket, Peers: []bgpconf.Peer{{Address: netip.MustParseAddr("10.0.0.1"), AS: 65000, Port: 179}}}, []Route{{Prefix: vip}})
	go updater.Run(ctx)
	<-delivered
	if o := <-configs; len(o.Peers) != 1 || len(o.Routes) != 1 {
		t.Errorf("%+v", o)
	}
	updater.Set(nil, nil)
	for {
		select {
		case o := <-configs:
			if len(o.Peers) > 0 {
				continue // of a tick between
			}
			if len(o.Routes) != 0 || o.AS != 65001 {
				t.Errorf("%+v", o)
			}
		case <-ctx.Done():
			t.Error("the speaker was not informed")
		}
		return
	}
}

// The line ending of a password file does not matter, and errors explain the problem of the file.
func TestPassword(t *testing.T) {
	path := filepath.Join(t.TempDir(), "password")
	for content, want := range map[string]string{
		"secret": "secret", "secret\n": "secret", "\xef\xbb\xbfsecret\r\n": "secret", " a b \n": " a b ",
		"": "", "\n": "", "a\nb\n": "", strings.Repeat("x", 81): "",
	} {
		filetest.Write(t, path, content)
		if got, err := readPassword(path); got != want || (err == nil) != (want != "") || err != nil && !strings.Contains(err.Error(), path) {
			t.Errorf("%q: %q, %v", content, got, err)
		}
	}
}
