//go:build kernel

package main

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// learned makes a client on the switch learn a director as the holder of the VIP, and returns a function that reports the
// holder in the client's neighbour table.
func (c *threeDirectors) learned(i int) (now func() int) {
	c.t.Helper()
	macs := make([]string, len(c.hosts))
	for j, h := range c.hosts {
		list, err := netlink.NewHandleAt(h.ns)
		if err != nil {
			c.t.Fatal(err)
		}
		l, err := list.LinkByName("eth0")
		if err != nil {
			c.t.Fatal(err)
		}
		macs[j] = l.Attrs().HardwareAddr.String()
		list.Close()
	}
	br, err := netlink.LinkByName("br0")
	if err != nil {
		c.t.Fatal(err)
	}
	vip, mac := net.ParseIP("192.0.2.10"), must(net.ParseMAC(macs[i]))
	if err := netlink.NeighSet(&netlink.Neigh{LinkIndex: br.Attrs().Index, IP: vip, HardwareAddr: mac, State: netlink.NUD_STALE}); err != nil {
		c.t.Fatal(err)
	}
	return func() int {
		list, err := netlink.NeighList(br.Attrs().Index, netlink.FAMILY_V4)
		if err != nil {
			c.t.Fatal(err)
		}
		for _, n := range list {
			for j := range macs {
				if n.IP.Equal(vip) && n.HardwareAddr.String() == macs[j] {
					return j
				}
			}
		}
		return -1
	}
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// After a partition in which two directors were active, the remaining one announces the VIP again to clients that
// have learned the other one.
func TestReannounceAfterSplitBrain(t *testing.T) {
	c := newThreeDirectors(t)
	for i, h := range c.hosts[:2] {
		h.write(fmt.Sprintf("director: {interface: eth0}\ncluster: {name: d%d, key_file: key, mode: priority, priority: %d, voters: [{name: d1, address: 192.0.2.1}, {name: d2, address: 192.0.2.2}]}\n"+
			"vips: [192.0.2.10]\nservices: []\n", i+1, 150-50*i))
	}
	c.start(0)
	var kernels [2]*netlink.Handle
	for i := range kernels {
		kernels[i] = must(netlink.NewHandleAt(c.hosts[i].ns))
		defer kernels[i].Close()
	}
	holds := func(i int) bool {
		list, err := kernels[i].AddrList(nil, netlink.FAMILY_V4)
		return err == nil && slices.ContainsFunc(list, func(a netlink.Addr) bool { return a.IP.String() == "192.0.2.10" })
	}
	h := c.hosts[0]
	h.eventually("d1 is active", time.Minute, func() bool { return holds(0) }) // the holder stays after a short partition
	c.start(1)
	apart := func(yes bool) {
		t.Helper()
		for _, port := range []string{"port0", "port1"} {
			l, err := netlink.LinkByName(port)
			if err := errors.Join(err, netlink.LinkSetIsolated(l, yes)); err != nil {
				t.Fatal(err)
			}
		}
	}
	apart(true)
	h.eventually("both are active", time.Minute, func() bool { return holds(0) && holds(1) })
	h.eventually("both have announced that", time.Minute, func() bool {
		return strings.Contains(c.running[0].Log(), "address announced") && strings.Contains(c.running[1].Log(), "address announced")
	})
	time.Sleep(4 * time.Second) // longer than a burst of announcements, so that later ones are new
	at := c.learned(1)
	apart(false)
	h.eventually("only d1 is active", time.Minute, func() bool { return holds(0) && !holds(1) })
	// Without a reason, it would announce the VIP once a minute.
	h.eventually("the client knows", 15*time.Second, func() bool { return at() == 0 })
	if strings.Contains(c.running[0].Log(), "cannot store") {
		t.Error("d1 has not stored the address of its peer")
	}
}

// Clients in the other partition have missed the announcements of the VIPs.
func TestReannounceAfterPartition(t *testing.T) {
	c := newThreeDirectors(t)
	for _, h := range c.hosts { // without a third voter, one stall could cost a short lease, and a takeover announces the VIP too
		filetest.Write(t, h.config, strings.Replace(string(must(os.ReadFile(h.config))), "lease: 1s", "lease: 5s", 1))
	}
	c.start(0, 1, 2)
	c.writeUntilAcknowledged(0)
	active := c.active()
	other := (active + 1) % 3
	cable := func(up bool) {
		t.Helper()
		l, err := netlink.LinkByName(fmt.Sprintf("port%d", other))
		if err == nil && up {
			err = netlink.LinkSetUp(l)
		} else if err == nil {
			err = netlink.LinkSetDown(l)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	status := func() (x api.Cluster) {
		if err := c.do(active, http.MethodGet, "/v1/cluster", nil, &x); err != nil {
			t.Fatal(err)
		}
		return x
	}
	epoch := status().Groups[0].Epoch
	state := func(word string) func() bool {
		return func() bool {
			name := fmt.Sprintf("d%d", other+1)
			return slices.ContainsFunc(status().Members, func(m api.Member) bool { return m.Name == name && m.State == word })
		}
	}
	h := c.hosts[active]
	h.eventually("all know each other", time.Minute, state("alive"))
	cable(false)
	h.eventually("one has failed", time.Minute, state("failed"))
	time.Sleep(4 * time.Second) // likewise
	at := c.learned(other)
	cable(true)
	h.eventually("one is there again", time.Minute, state("alive"))
	h.eventually("the clients beyond know", 15*time.Second, func() bool { return at() == active })
	if g := status().Groups[0]; g.Epoch != epoch {
		t.Errorf("a takeover may have announced the VIP: %+v", g)
	}
}
