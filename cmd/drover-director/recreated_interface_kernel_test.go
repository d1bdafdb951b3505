//go:build kernel

package main

import (
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/drover-lb/drover/cluster/clustertest"
	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// A restart of a host's network recreates its VLAN interfaces with the same names and new indexes. Everything that the kernel keeps
// by index is restored soon, on the active director and on a standby.
func TestRecreatedInterface(t *testing.T) {
	for _, module := range []string{"8021q", "sch_ingress", "cls_bpf"} { // the kernel would load them while holding its lock
		if out, err := exec.Command("modprobe", module).CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	for role, voters := range map[string]string{
		"active":  "{name: d2, address: 10.0.0.6}",
		"standby": "{name: d1, address: 10.0.0.5}, {name: d2, address: 10.0.0.6}, {name: d3, address: 10.0.0.7}", // the others do not run
	} {
		t.Run(role, func(t *testing.T) {
			h := newHost(t)
			vlan := func() int {
				t.Helper()
				eth0, err := netlink.LinkByName("eth0")
				if err != nil {
					t.Fatal(err)
				}
				l := &netlink.Vlan{LinkAttrs: netlink.LinkAttrs{Name: "eth0.91", ParentIndex: eth0.Attrs().Index}, VlanId: 91}
				a, err := netlink.ParseAddr("10.0.0.6/24")
				if err := errors.Join(err, netlink.LinkAdd(l), netlink.AddrAdd(l, a), netlink.LinkSetUp(l)); err != nil {
					t.Fatal(err)
				}
				return l.Index
			}
			before := vlan()
			clustertest.WriteKey(t, filepath.Join(h.dir, "key"))
			h.write("director: {interface: eth0.91}\ncluster: {name: d2, key_file: key, voters: [" + voters + "]}\nvips: [10.0.0.100]\nservices: []\n")
			p := h.start("--data-dir", h.dir+"/data").Ready()
			good := func(index int) func() bool {
				return func() bool {
					return has(t, index, "10.0.0.100") == (role == "active") && fenced(t, index) && (role == "active" || joined(t, index))
				}
			}
			h.eventually("it is "+role, 30*time.Second, good(before))
			if role == "active" { // both daemons run for a while after a role change
				h.eventually("only the master runs", 30*time.Second, func() bool { return !joined(t, before) })
			}
			l, err := netlink.LinkByIndex(before)
			if err := errors.Join(err, netlink.LinkDel(l)); err != nil {
				t.Fatal(err)
			}
			after := vlan()
			h.eventually("all is on the new interface", 30*time.Second, good(after))
			h.eventually("the sync daemons, too", 30*time.Second, func() bool {
				_, rest, missed := strings.Cut(p.Log(), "connection synchronisation has failed") // on a busy machine it looks while there is no interface
				return strings.Contains(p.Log(), fmt.Sprintf("restarting them\" interface=eth0.91 index=%d", after)) ||
					missed && strings.Contains(rest, "connection synchronisation is running")
			})
		})
	}
}

// has reports whether an address is on an interface. It waits as long as the kernel needs, which may still remove the namespaces
// of earlier tests.
func has(t *testing.T, index int, addr string) bool {
	t.Helper()
	l, err := netlink.LinkByIndex(index)
	if err != nil {
		t.Fatal(err)
	}
	list, err := netlink.AddrList(l, netlink.FAMILY_V4)
	return err == nil && slices.ContainsFunc(list, func(a netlink.Addr) bool { return a.IP.String() == addr })
}

// fenced reports whether an interface has lease fencing.
func fenced(t *testing.T, index int) bool {
	t.Helper()
	l, err := netlink.LinkByIndex(index)
	if err != nil {
		t.Fatal(err)
	}
	list, err := netlink.FilterList(l, netlink.HANDLE_MIN_INGRESS)
	return err == nil && len(list) == 1
}

// joined reports whether the kernel has joined the multicast group of the connection synchronisation, 224.0.0.81, on an interface.
func joined(t *testing.T, index int) bool {
	t.Helper()
	b := filetest.Read(t, "/proc/thread-self/net/igmp")
	at := ""
	for line := range strings.Lines(b) {
		if line[0] != '\t' {
			at, _, _ = strings.Cut(line, "\t")
		} else if strings.Contains(line, "510000E0") && at == fmt.Sprint(index) {
			return true
		}
	}
	return false
}
