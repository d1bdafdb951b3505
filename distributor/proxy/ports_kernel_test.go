//go:build kernel

package proxy

import (
	"errors"
	"fmt"
	"io"
	"net"
	"testing"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/polltest"
)

// Each client that closes first leaves a local port towards the server in TIME_WAIT. New connections reuse such ports, so the number of
// local ports does not limit the connection rate.
//
//test:essential
func TestMoreConnectionsThanLocalPorts(t *testing.T) {
	// The kernel never reuses a port from the first second after its boot, because it takes the time 0 for a missing TCP timestamp.
	polltest.Until(t, "the kernel has run for a second", func() bool {
		var uptime unix.Timespec
		return unix.ClockGettime(unix.CLOCK_MONOTONIC, &uptime) == nil && uptime.Sec > 0
	})
	lo, err := netlink.LinkByName("lo")
	if err := errors.Join(err, netlink.LinkSetUp(lo)); err != nil {
		t.Fatal(err)
	}
	port := listen(t, func(c *net.TCPConn) {
		io.Copy(c, c)
		c.Close()
	})
	_, at := serve(t, fmt.Sprintf("distributor: {threads: 1, socket: ''}\ntimeouts: {drain: 2s}\n"+
		"listeners: [{address: 127.0.0.1, port: PORT, protocol: tcp}]\npools: [{name: a, port: %s, real_servers: [127.0.0.1]}]\nroutes: [{pool: a}]", port))
	filetest.Write(t, "/proc/sys/net/ipv4/ip_local_port_range", "40000 40099")
	for i := range 1000 {
		// The clients' own ports are outside of the restricted range.
		d := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 20000 + i}}
		c, err := d.Dial("tcp", at)
		if err != nil {
			t.Fatal(err)
		}
		io.WriteString(c, "hello")
		c.(*net.TCPConn).CloseWrite()
		if b, err := io.ReadAll(c); string(b) != "hello" {
			t.Fatalf("connection %d: got %q and %v", i, b, err)
		}
		c.Close()
	}
}
