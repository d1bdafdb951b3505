package floating

import (
	"context"
	"log/slog"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/host/tcpsockets"
)

func floatingFile(t *testing.T) *spec.File {
	t.Helper()
	f, err := spec.Parse("test.yaml", []byte(`
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - {address: 192.0.2.10, port: 80, real_servers: [10.0.0.11]}
  - {address: 192.0.2.10, port: [8000, 8001], real_servers: [10.0.0.11]}
  - {fwmark: 1, family: ipv6, real_servers: ["2001:db8::11"]}
  - {address: 192.0.2.10, port: 53, protocol: udp, real_servers: [10.0.0.11]}
`))
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func TestMovesOfAFloatingAddress(t *testing.T) {
	type step struct {
		leased, claimed bool
		holder          string
	}
	held, lapsed := step{leased: true}, step{}
	for _, tt := range []struct {
		name     string
		steps    []step
		from, to holderKind
	}{
		{"lapse", []step{held, lapsed}, thisHost, noHolder},
		{"lapse and return", []step{held, lapsed, held}, noHolder, thisHost},
		{"promotion", []step{held, lapsed, {holder: "lb2"}}, noHolder, otherHost},
		{"partition", []step{held, {claimed: true}, lapsed}, thisHost, otherHost},
		{"start after a failover", []step{{holder: "lb2"}}, noHolder, otherHost},
		{"takeover", []step{{holder: "lb2"}, lapsed, held}, otherHost, thisHost},
		{"claim during the lease, then a lapse", []step{held, {leased: true, claimed: true}, lapsed}, thisHost, noHolder},
		{"split brain", []step{held, {leased: true, claimed: true}}, thisHost, thisHost},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var now step
			file, vip, at := floatingFile(t), netip.MustParseAddr("192.0.2.10"), time.Now()
			f := New(Options{Log: slog.New(slog.DiscardHandler), Leased: func(string) bool { return now.leased },
				Holder: func(context.Context, string) string { return now.holder }})
			for _, s := range tt.steps {
				now, at, f.claimed[vip] = s, at.Add(time.Minute), s.claimed
				f.followHolders(t.Context(), file, at)
			}
			if m := f.moves[vip]; m.from != tt.from || m.to != tt.to {
				t.Errorf("moved from %d to %d, want from %d to %d", m.from, m.to, tt.from, tt.to)
			}
		})
	}
}

func TestSocketsLeftBehind(t *testing.T) {
	vip, client := netip.MustParseAddrPort("192.0.2.10:5432"), netip.MustParseAddrPort("192.0.2.2:40000")
	server, local := tcpsockets.Socket{Local: vip, Peer: client}, tcpsockets.Socket{Local: client, Peer: vip}
	toClient, toServer := []tcpsockets.Flow{{From: vip, To: client}}, []tcpsockets.Flow{{From: client, To: vip}}
	taken, returned := move{from: otherHost, to: thisHost}, move{to: thisHost}
	for _, tt := range []struct {
		name       string
		move       move
		list, dead []tcpsockets.Socket
		flows      []tcpsockets.Flow
	}{
		{"server on the old holder", move{to: otherHost}, []tcpsockets.Socket{server}, []tcpsockets.Socket{server}, toClient},
		{"client of another host", move{to: otherHost}, []tcpsockets.Socket{local}, nil, nil},
		{"client on the new holder", taken, []tcpsockets.Socket{local}, []tcpsockets.Socket{local}, toClient},
		{"both ends on the new holder", taken, []tcpsockets.Socket{local, server}, nil, nil},
		{"server after a lapse", returned, []tcpsockets.Socket{server}, nil, toServer},
		{"client after a lapse", returned, []tcpsockets.Socket{local}, nil, toClient},
	} {
		t.Run(tt.name, func(t *testing.T) {
			dead, flows := leftBehind(tt.list, func(at netip.AddrPort) move { return map[netip.AddrPort]move{vip: tt.move}[at] })
			if !slices.Equal(dead, tt.dead) || !slices.Equal(flows, tt.flows) {
				t.Errorf("closes %v and prompts %v, want %v and %v", dead, flows, tt.dead, tt.flows)
			}
		})
	}
}

func TestBalancedPortsAreNotFloating(t *testing.T) {
	f := floatingFile(t)
	for at, want := range map[string]bool{
		"192.0.2.10:80":   true,
		"192.0.2.10:8001": true,
		"192.0.2.10:53":   false,
		"192.0.2.10:5432": false,
		"192.0.2.11:80":   false,
		"[2001:db8::1]:7": true,
	} {
		if got := balanced(&f.Spec, netip.MustParseAddrPort(at)); got != want {
			t.Errorf("%s is balanced: %t", at, got)
		}
	}
}

// Clients are prompted until the new holder no longer suppresses resets, but the late prompts do not delay a director that stops.
func TestLatePrompts(t *testing.T) {
	const longestSuppression = 18500 * time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		f := New(Options{Log: slog.New(slog.DiscardHandler), Served: func() *spec.File { return new(spec.File) },
			Event: func(slog.Level, string, ...any) {}})
		moved := time.Now()
		f.scheduleTickles(nil, moved)
		f.Finish(t.Context())
		if took := time.Since(moved); took != lastAwaitedTickle {
			t.Errorf("stopped after %s", took)
		}
		if !slices.ContainsFunc(f.tickles, func(x tickle) bool { return x.due.Sub(moved) > longestSuppression }) {
			t.Errorf("no prompt after %s: %v", longestSuppression, f.tickles)
		}
	})
}
