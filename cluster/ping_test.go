package cluster

import (
	"bytes"
	"encoding/base64"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"path/filepath"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/logtest"
	"github.com/drover-lb/drover/internal/testutil/runtest"
)

// A node only acknowledges messages with its key and label, and the sender does not become a member.
func TestPing(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	key := func(name string, b byte) string {
		path := filepath.Join(dir, name)
		filetest.Write(t, path, base64.StdEncoding.EncodeToString(bytes.Repeat([]byte{b}, 32))+"\n")
		return path
	}
	right, wrong := key("right", 1), key("wrong", 2)
	var log logtest.Buffer
	n, err := New(Options{Name: "d1", Label: "site", KeyFile: right, Bind: netip.MustParseAddrPort("127.0.0.1:0"), Role: Director,
		Log: slog.New(slog.NewTextHandler(&log, nil))})
	if err != nil {
		t.Fatal(err)
	}
	runtest.Start(t, n.Run)
	<-n.Ready()
	for _, linger := range []int{-1, 0} { // port checks end with FIN or RST
		check, err := net.DialTCP("tcp", nil, net.TCPAddrFromAddrPort(n.Address()))
		if err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(check.SetLinger(linger), check.Close()); err != nil {
			t.Fatal(err)
		}
	}
	for _, tc := range []struct {
		label, key string
		want       bool
	}{{"site", right, true}, {"site", wrong, false}, {"other", right, false}} {
		if got, err := Ping(t.Context(), tc.label, tc.key, n.Address()); got != tc.want || err != nil {
			t.Errorf("label %s, key %s: %t, %v", tc.label, filepath.Base(tc.key), got, err)
		}
	}
	if got := n.Members(); len(got) != 1 {
		t.Errorf("members: %v", got)
	}
	if strings.Count(log.String(), "level=WARN") != 2 {
		t.Errorf("want warnings only for the wrong key and the wrong label:\n%s", log.String())
	}
}
