//go:build kernel

package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/cluster/clustertest"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/daemon/process"
	"github.com/drover-lb/drover/internal/testutil/daemontest"
	"github.com/drover-lb/drover/internal/testutil/nettest"
	"github.com/drover-lb/drover/internal/testutil/polltest"
)

// A director that starts before its host has its address waits for it, reports that, and then becomes active.
func TestStartBeforeAddress(t *testing.T) {
	for _, addr := range []string{"192.0.2.9/24", "fd00::9/64"} { // the latter is initially tentative
		t.Run(strings.ReplaceAll(addr, "/", "_"), func(t *testing.T) {
			h := newHost(t)
			clustertest.WriteKey(t, filepath.Join(h.dir, "key"))
			own, err := netlink.ParseAddr(addr)
			if err != nil {
				t.Fatal(err)
			}
			h.write(fmt.Sprintf("director: {interface: eth0}\ncluster: {name: d1, key_file: key, voters: [{name: d1, address: '%s'}]}\nvips: [192.0.2.10]\nservices: []\n", own.IP))
			p := h.start("--data-dir", h.dir+"/data")
			status := fmt.Sprintf("STATUS=waiting for address %s, ", own.IP)
			h.eventually("it reports what it waits for", 20*time.Second, func() bool { return len(p.Notifications(status)) > 0 })
			if _, on := h.lifetime("192.0.2.10"); on {
				t.Error("it holds the VIP although no other director can reach it")
			}
			eth0, err := netlink.LinkByName("eth0")
			if err != nil {
				t.Fatal(err)
			}
			if err := netlink.AddrAdd(eth0, own); err != nil {
				t.Fatal(err)
			}
			p.Ready()
			h.eventually("it is active", 20*time.Second, func() bool { _, on := h.lifetime("192.0.2.10"); return on })
			if last := p.LastStatus(); strings.Contains(last, "waiting") {
				t.Errorf("it still reports: %s", last)
			}
		})
	}
}

// A director that fails to start leaves the table, the VIPs and their fencing as they were when its predecessor was killed, and writes nothing.
func TestFailedStartKeepsKernel(t *testing.T) {
	h := newHost(t)
	key := filepath.Join(h.dir, "key")
	clustertest.WriteKey(t, key)
	const cluster = "cluster: {name: d1, key_file: key, lease: 1s, voters: [{name: d1, address: 192.0.2.2}]}\n"
	h.write("director: {interface: eth0, vip_lifetime: 5m}\n" + cluster +
		"vips: [192.0.2.10]\nservices: [{name: web, address: 192.0.2.10, port: 80, real_servers: [192.0.2.11, 192.0.2.12]}]\n")
	start := func() *daemontest.Process { return h.start("--data-dir", h.dir+"/data") }
	serves := func() bool { _, on := h.lifetime("192.0.2.10"); return on && h.difference() == "" }
	p := start().Ready()
	h.eventually("it is active", 20*time.Second, serves)
	h.killAndRelease(p)
	fence := h.filters()
	if fence == "" {
		t.Error("eth0 has no fence")
	}
	for name, block := range map[string]func() (undo func()){
		"its TCP port is in use": func() func() {
			l := nettest.Listen(t, "tcp4", "0.0.0.0:7946")
			return func() { l.Close() }
		},
		"its UDP port is in use": func() func() {
			c, err := net.ListenPacket("udp4", "0.0.0.0:7946")
			if err != nil {
				t.Fatal(err)
			}
			return func() { c.Close() }
		},
		"its key is gone": func() func() {
			if err := os.Rename(key, key+".old"); err != nil {
				t.Fatal(err)
			}
			return func() {
				if err := os.Rename(key+".old", key); err != nil {
					t.Fatal(err)
				}
			}
		},
	} {
		undo := block()
		h.tap.count()
		p := start()
		if status := p.Wait(); status == 0 {
			t.Errorf("%s: it exits with status 0", name)
		}
		if strings.Contains(name, "port") && !strings.Contains(p.Log(), `another program uses port 7946; "ss -lntup sport = :7946" shows which`) {
			t.Errorf("%s: log:\n%s", name, p.Log())
		}
		if n := h.tap.count(); n != 0 || !serves() || h.filters() != fence {
			t.Errorf("%s: %d changes of the table, which differs by %q; filters %q, before %q\n%s", name, n, h.difference(), h.filters(), fence, p.Log())
		}
		undo()
	}
	start().Ready()
	h.eventually("it is active again", 20*time.Second, serves)
}

// killAndRelease kills a director, and waits until its files and ports are free: a child that it has just forked can still hold them.
// The lock has a lower descriptor than these, so the kernel releases it after them.
func (h *host) killAndRelease(p *daemontest.Process) {
	h.t.Helper()
	p.Kill()
	polltest.Until(h.t, "the director's lock is free", func() bool {
		unlock, err := process.Lock(h.dir+"/state", "director")
		if err == nil {
			unlock()
		}
		return err == nil
	})
}

// filters returns the filters for packets received on eth0.
func (h *host) filters() string {
	h.t.Helper()
	l, err := netlink.LinkByName("eth0")
	if err != nil {
		h.t.Fatal(err)
	}
	list, err := netlink.FilterList(l, netlink.HANDLE_MIN_INGRESS)
	if err != nil {
		h.t.Fatal(err)
	}
	var out []string
	for _, f := range list {
		if b, ok := f.(*netlink.BpfFilter); ok {
			out = append(out, fmt.Sprintf("%s %d", b.Name, b.Id))
		}
	}
	return strings.Join(out, "\n")
}

// A director serves even with an unreadable file in a read-only data directory, and with a full state directory.
func TestStartWithFailingDisk(t *testing.T) {
	h := newHost(t)
	clustertest.WriteKey(t, filepath.Join(h.dir, "key"))
	h.write("director: {interface: eth0}\ncluster: {name: d1, key_file: key, lease: 1s, voters: [{name: d1, address: 192.0.2.2}]}\n")
	for _, dir := range []string{"data", "state"} {
		path := filepath.Join(h.dir, dir)
		if err := errors.Join(os.Mkdir(path, 0o755), unix.Mount("tmpfs", path, "tmpfs", 0, "size=256k,nr_inodes=64")); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = unix.Unmount(path, unix.MNT_DETACH) })
	}
	start := func() *daemontest.Process { return h.start("--data-dir", h.dir+"/data").Ready() }
	serves := func() bool { _, on := h.lifetime("192.0.2.10"); return on && len(h.services()) == 1 }
	p := start()
	client, err := api.NewClient(h.socket)
	if err != nil {
		t.Fatal(err)
	}
	for _, weight := range []int{1, 2} {
		h.eventually("the specification is applied", 20*time.Second, func() bool {
			ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
			defer cancel()
			return client.Do(ctx, http.MethodPut, "/v1/spec", admin.Change{Content: weightSite(weight), Who: "writer"}, nil) == nil
		})
	}
	h.eventually("it serves", 20*time.Second, serves)
	h.killAndRelease(p)

	changes, err := filepath.Glob(h.dir + "/data/spec/change-*.1-*")
	if err != nil || len(changes) != 1 {
		t.Fatalf("old changes: %q, %v", changes, err)
	}
	// Reading a directory in place of the file fails like reading a bad sector.
	if err := errors.Join(os.Remove(changes[0]), os.Mkdir(changes[0], 0o755), os.Remove(h.dir+"/state/director.lock")); err != nil {
		t.Fatal(err)
	}
	for i := 0; err == nil; i++ { // until there is no space for another file or byte
		err = os.WriteFile(fmt.Sprintf("%s/state/ballast%d", h.dir, i), make([]byte, 16<<10), 0o600)
	}
	if err := unix.Mount("", h.dir+"/data", "", unix.MS_REMOUNT|unix.MS_RDONLY, ""); err != nil {
		t.Fatal(err)
	}
	p = start()
	h.eventually("it serves again", 20*time.Second, serves)
	polltest.Until(t, "it reports the file that it cannot read", func() bool { return strings.Contains(p.Log(), "is ignored") })
}
