package controller

import (
	"errors"
	"net/netip"
	"testing"
	"time"

	"github.com/drover-lb/drover/controller/handover"
	"github.com/drover-lb/drover/controller/kernel/kerneltest"
	"github.com/drover-lb/drover/ipvs"
)

// crowd makes the kernel count a million connections.
func (w *world) crowd(k *kerneltest.Kernel) {
	k.SetCounts(w.c.table.want.Services[0].Key, w.c.table.want.Services[0].Servers[0].DestKey, ipvs.Counts{Active: 1e6})
	w.c.Reconcile()
	time.Sleep(time.Second)
	k.Journal()
}

// After a takeover, a director adds the connections that its kernel is missing, and no others.
func TestAdoptConnections(t *testing.T) {
	const text = `
director: {interface: eth0}
vips: [192.0.2.10]
services: [{address: 192.0.2.10, port: 80, scheduler: wlc, real_servers: [10.0.0.11, 10.0.0.12]}]
`
	conn := func(client, vip, server string, idle time.Duration, closed bool) ServerConnection {
		return ServerConnection{Client: netip.MustParseAddrPort(client), Virtual: netip.MustParseAddrPort(vip), Server: netip.MustParseAddr(server), Closed: closed, Heard: idle}
	}
	list := []ServerConnection{
		conn("198.51.100.7:1", "192.0.2.10:80", "10.0.0.11", time.Minute, false),
		conn("198.51.100.7:2", "192.0.2.10:80", "10.0.0.12", time.Minute, true),
		conn("198.51.100.7:3", "192.0.2.10:80", "10.0.0.11", time.Minute, false), // ended, because its client has reused the port
		conn("198.51.100.7:3", "192.0.2.10:80", "10.0.0.12", time.Second, false),
		conn("203.0.113.7:1024", "192.0.2.10:80", "10.0.0.12", 0, false),              // already in the kernel
		conn("198.51.100.7:4", "192.0.2.11:80", "10.0.0.12", 0, false),                // no VIP
		conn("198.51.100.7:5", "192.0.2.10:81", "10.0.0.12", 0, false),                // no service
		conn("198.51.100.7:6", "192.0.2.10:80", "10.0.0.13", 0, false),                // no real server
		conn("198.51.100.7:7", "192.0.2.10:80", "10.0.0.12", 16*time.Minute, false),   // expired in the kernel
		conn("198.51.100.7:8", "192.0.2.10:80", "10.0.0.12", 2*time.Minute+1, true),   // likewise
		conn("10.0.0.12:9", "192.0.2.10:80", "10.0.0.12", 0, false),                   // from the real server to itself
		conn("192.0.2.10:10", "192.0.2.10:80", "10.0.0.12", 0, false),                 // likewise
		conn("[2001:db8::1]:9", "192.0.2.10:80", "10.0.0.12", 2*time.Minute+1, false), // another address family
	}
	fake(t, func(w *world, k *kerneltest.Kernel) {
		w.start(text, synced)
		adopt := func(want int, wantErr error) {
			t.Helper()
			if n, err := w.c.Adopt(w.t.Context(), list); n != want || !errors.Is(err, wantErr) {
				t.Errorf("%d, %v; want %d, %v", n, err, want, wantErr)
			}
		}
		adopt(0, nil) // standby: the active director has the connections
		w.mustRole("default", Role{Active: true, Epoch: 1})
		time.Sleep(time.Second) // until the sync daemons run
		k.Journal()
		k.ConnectAs("ESTABLISHED", true) // from the real servers to themselves, as received from the last director
		adopt(3, nil)
		w.journal(k, "adopt 10.0.0.11:1026 to 10.0.0.11:80 CLOSE, 10.0.0.12:1026 to 10.0.0.12:80 CLOSE, 198.51.100.7:1 to 10.0.0.11:80 SYN_RECV, 198.51.100.7:2 to 10.0.0.12:80 FIN_WAIT, 198.51.100.7:3 to 10.0.0.12:80 SYN_RECV")
		w.crowd(k)
		adopt(3, nil) // the size of the table makes no difference
		time.Sleep(time.Minute)
		adopt(0, handover.ErrNoBackup) // the kernel no longer receives connections
	})
}
