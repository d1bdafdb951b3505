//go:build kernel

package main

import (
	"net"
	"testing"
	"time"

	"github.com/vishvananda/netns"

	"github.com/drover-lb/drover/internal/testutil/nettest"
)

// All directors have the same sorry server, their own host: the active one responds itself while its real servers are down.
func TestSorryServerOnDirector(t *testing.T) {
	h := newHost(t)
	h.write("director: {interface: eth0}\nvips: [192.0.2.10]\nservices:\n" +
		"  - {address: 192.0.2.10, port: 80, real_servers: [192.0.2.1], checks: [{type: tcp, interval: 100ms, fall: 1}], health: {sorry_server: local}}\n")
	nettest.Serve(t, "tcp4", ":80", func(c net.Conn) { _, _ = c.Write([]byte("sorry from " + c.LocalAddr().String())) })
	h.start().Ready()
	if err := netns.Set(h.client); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = netns.Set(h.ns) }()
	got := ""
	h.eventually("the director answers itself: "+got, 20*time.Second, func() bool {
		c, err := net.DialTimeout("tcp4", "192.0.2.10:80", time.Second)
		if err != nil {
			return false
		}
		defer c.Close()
		_ = c.SetDeadline(time.Now().Add(time.Second))
		b := make([]byte, 100)
		n, _ := c.Read(b)
		got = string(b[:n])
		return got == "sorry from 192.0.2.10:80"
	})
}
