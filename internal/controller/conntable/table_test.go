package conntable

import (
	"context"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/controller/kernel"
	"github.com/drover-lb/drover/ipvs"
)

var (
	client = netip.MustParseAddrPort("198.51.100.7:40000")
	vip    = netip.MustParseAddrPort("192.0.2.10:80")
	server = netip.MustParseAddrPort("10.0.0.11:80")
)

// listing is a kernel with a fixed table.
type listing struct {
	Kernel
	entries []ipvs.Connection
}

func (l listing) Addresses(context.Context) ([]kernel.Address, error) { return nil, nil }

func (l listing) Connections(_ context.Context, f func(ipvs.Connection) error) error {
	for _, x := range l.entries {
		if err := f(x); err != nil {
			return err
		}
	}
	return nil
}

// correctedLife returns the timeout that evidence gives to the only connection in a table; 0 if it stays as it is.
func correctedLife(t *testing.T, table *Table, ev *Evidence) time.Duration {
	t.Helper()
	table.Route = func(*Entry) (Route, bool) { return Route{Forward: ipvs.DirectRoute}, true }
	list, _, err := table.Corrections(t.Context(), ev)
	if err != nil || len(list) > 1 {
		t.Fatalf("%+v, %v", list, err)
	}
	if len(list) == 0 {
		return 0
	}
	return list[0].Expires.Truncate(time.Second)
}

func socketIdleFor(idle time.Duration) *Evidence {
	return &Evidence{Servers: []ServerList{{Addresses: []netip.Addr{server.Addr()}, Asked: time.Now(),
		Sockets: []Socket{{Client: client, Local: vip, Idle: idle}}, Sees: func(netip.AddrPort) bool { return true }}}}
}

// A table that is too large to be listed may have the connection, which must not expire like a handshake.
func TestBlindCorrectionsKeepTheTimeout(t *testing.T) {
	for _, idle := range []time.Duration{0, time.Second, time.Minute} {
		t.Run(idle.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				table := &Table{Kernel: listing{}, Size: MaxListed + 1, Holds: func(netip.Addr) bool { return true }}
				if got, want := correctedLife(t, table, socketIdleFor(idle)), DefaultTimeouts.TCP-idle; got != want {
					t.Errorf("expires after %s, want %s", got, want)
				}
			})
		})
	}
}
