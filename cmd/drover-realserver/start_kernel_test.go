//go:build kernel

package main

import (
	"context"
	"log/slog"
	"net"
	"net/netip"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/clustertest"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// A VIP that this host cannot have affects neither the other VIPs nor its start.
func TestOneInvalidVIP(t *testing.T) {
	w := newWorld(t)
	w.set("ipv6/conf/lo/disable_ipv6", "1")
	p := w.start().Ready()
	if !w.has("lo", vips[0]) || w.has("lo", vips[1]) {
		t.Errorf("IPv4 %t, IPv6 %t", w.has("lo", vips[0]), w.has("lo", vips[1]))
	}
	w.eventually("a warning", func() bool { return logged(p, `level=WARN msg="ready, but some VIPs`) })
	if s := p.LastStatus(); !strings.Contains(s, "1 of 2 VIPs silent") || !strings.Contains(s, "IPv6 is disabled") {
		t.Error(s)
	}
	w.set("ipv6/conf/lo/disable_ipv6", "0")
	w.eventually("the other one comes, too", func() bool { return w.has("lo", vips[1]) })
	p.Stop(syscall.SIGTERM)
}

// A cluster member that starts before its host has its address waits for it, and reports that. Existing clients of the host
// are served meanwhile.
func TestStartBeforeAddress(t *testing.T) {
	w := newWorld(t)
	clusterKey(t, w)
	filetest.Write(t, w.config, "vips: [10.0.0.100]\ncluster: {name: web1, key_file: key, voters: [{name: d1, address: 10.0.0.5}, {name: web1, address: 10.0.0.12, director: false}]}\n")
	p := w.start()
	const waiting = "STATUS=waiting for address 10.0.0.12, which no interface has"
	w.eventually("it reports what it waits for", func() bool { return strings.HasPrefix(p.LastStatus(), waiting) })
	p.Ready() // it does not block the boot
	if !w.has("lo", vips[0]) || !strings.HasPrefix(p.LastStatus(), waiting+"; ") {
		t.Errorf("VIP %t, %s", w.has("lo", vips[0]), p.LastStatus())
	}
	w.address("eth0", netip.MustParseAddr("10.0.0.12"), true)
	w.eventually("it joins the cluster", func() bool { return logged(p, "node is listening") })
	w.eventually("its status is updated", func() bool { return p.LastStatus() == "STATUS=1 of 1 VIPs silent" })
	p.Stop(syscall.SIGTERM)
}

// A restarted voter refuses grants for a lease, and a script that waits for its start may stop another voter next.
func TestVoterIsReadyWhenItVotes(t *testing.T) {
	w, data := newWorld(t), t.TempDir()
	clusterKey(t, w)
	filetest.Write(t, filepath.Join(data, "voters-web1"), `{"default": {"epoch": 1, "step": 1, "voters": ["d1", "web1"]}}`)
	filetest.Write(t, w.config, `vips: [10.0.0.100]
cluster: {name: web1, key_file: key, lease: 2s, voters: [{name: d1, address: 10.0.0.2}, {name: web1, address: 10.0.0.11, director: false}]}
`)
	start := time.Now()
	p := w.start("--data-dir", data).Ready() // although d1 is down
	if took := time.Since(start); took < 2*time.Second {
		t.Errorf("ready after %v, within the first lease", took)
	}
	p.Stop(syscall.SIGTERM)
}

// While a member drains its connections, systemd must not kill it, however long that takes.
func TestDrainExtendsTimeout(t *testing.T) {
	w := newWorld(t)
	key := clusterKey(t, w)
	filetest.Write(t, w.config, "pool: web\ndrain: 1h\ncluster: {name: web1, key_file: key, voters: [{name: d1, address: 10.0.0.2}, {name: web1, address: 10.0.0.11, director: false}]}\n")

	// A director that only announces the VIPs of the pool.
	d, err := cluster.New(cluster.Options{
		Name: "d1", Role: cluster.Director, Label: clusterconf.DefaultLabel, Bind: netip.MustParseAddrPort("10.0.0.2:7946"), KeyFile: key, Log: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	left := w.on(w.client, func() {
		if err := d.Run(ctx); err != nil {
			t.Error(err)
		}
	})
	defer func() { cancel(); <-left }()
	<-d.Ready()
	if err := gossip.DirectorRecord.Publish(d, gossip.Director{Spec: gossip.Spec{Hash: "1"},
		Pools: map[string][]netip.Addr{"web": vips[:1]}, Drained: []string{"web1"}}); err != nil {
		t.Fatal(err)
	}

	p := w.start().Ready()
	w.eventually("the VIP of the pool is on", func() bool { return w.has("lo", vips[0]) })
	var l net.Listener
	var c net.Conn
	w.do(w.web, func() (err error) { l, err = net.Listen("tcp4", "10.0.0.100:80"); return err })
	defer l.Close()
	w.do(w.web, func() (err error) { c, err = net.Dial("tcp4", "10.0.0.100:80"); return err })
	defer c.Close()
	s, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	p.Signal(syscall.SIGTERM)
	w.eventually("systemd is asked for more time, again and again", func() bool { return len(p.Notifications("EXTEND_TIMEOUT_USEC=30000000")) >= 2 })
	c.Close()
	s.Close()
	if status := p.Wait(); status != 0 || w.has("lo", vips[0]) {
		t.Errorf("status %d, VIP %t", status, w.has("lo", vips[0]))
	}
}

// clusterKey writes a cluster key next to the configuration, as "key".
func clusterKey(t *testing.T, w *world) (path string) {
	t.Helper()
	path = filepath.Join(filepath.Dir(w.config), "key")
	clustertest.WriteKey(t, path)
	return path
}
