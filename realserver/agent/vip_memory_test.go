package agent

import (
	"bytes"
	"log/slog"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/drover-lb/drover/api/agentconf"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
	"github.com/drover-lb/drover/internal/conf/keyring"
	"github.com/drover-lb/drover/internal/testutil/filetest"
)

func TestVIPMemory(t *testing.T) {
	dir, vips := t.TempDir(), []netip.Addr{netip.MustParseAddr("10.0.0.100")}
	first, second := netip.MustParseAddrPort("10.0.0.5:7946"), netip.MustParseAddrPort("10.0.0.6:7946")
	var c *agentconf.Config
	var v *vipMemory
	setKey := func(b byte) {
		if err := keyring.WriteFile(c.Cluster.KeyFile, [][]byte{bytes.Repeat([]byte{b, 7}, 16)}); err != nil {
			t.Fatal(err)
		}
	}
	damage := func(old, text string) {
		filetest.Write(t, v.path, strings.Replace(filetest.Read(t, v.path), old, text, 1))
	}
	for _, tc := range []struct {
		name   string
		change func()
		want   []netip.Addr
	}{
		{"unchanged", func() {}, vips},
		{"one more director", func() { c.Cluster.Join = append(c.Cluster.Join, second) }, vips},
		{"other directors", func() { c.Cluster.Join[0] = second }, nil},
		{"name", func() { c.Cluster.Name = "b" }, nil},
		{"label", func() { c.Cluster.Label = "b" }, nil},
		{"key", func() { setKey(2) }, nil},
		{"pool", func() { c.Pool = "b" }, nil},
		{"invalid JSON", func() { damage("}", "") }, nil},
		{"invalid address", func() { damage("10.0.0.100", "") }, nil},
		{"unreadable", func() { v.path = dir }, nil},
	} {
		c = &agentconf.Config{Pool: "p"}
		c.Cluster = &clusterconf.Options{Name: "a", KeyFile: filepath.Join(dir, "key"), Join: []netip.AddrPort{first}}
		setKey(1)
		v = newVIPMemory(dir, "a", slog.New(slog.DiscardHandler))
		v.set(vips, false)
		if err := v.save(c); err != nil {
			t.Fatal(err)
		}
		tc.change()
		if got := v.load(c).VIPs; !slices.Equal(got, tc.want) {
			t.Errorf("%s: got %v", tc.name, got)
		}
	}
}
