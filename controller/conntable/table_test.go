package conntable

import (
	"context"
	"maps"
	"net/netip"
	"slices"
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

func (l listing) Timeouts(context.Context) (ipvs.Timeouts, error) { return DefaultTimeouts, nil }

func (l listing) ConnectionOrigins(_ context.Context, f func(ipvs.Connection, bool) error) error {
	for _, x := range l.entries {
		if err := f(x, true); err != nil {
			return err
		}
	}
	return nil
}

// correctedLife returns the timeout that evidence gives to the only connection in a table; 0 if it stays as it is.
func correctedLife(t *testing.T, table *Table, ev *Evidence) time.Duration {
	t.Helper()
	table.Route = func(Entry) (Route, bool) { return Route{Forward: ipvs.DirectRoute}, true }
	table.Reader = NewReader(table.Kernel)
	list, err := table.corrections(t.Context(), ev)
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

// A table that has not been read yet may have the connection, which must not expire like a handshake.
func TestBlindCorrectionsKeepTheTimeout(t *testing.T) {
	for _, idle := range []time.Duration{0, time.Second, time.Minute} {
		t.Run(idle.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				k, ev := &slowKernel{}, socketIdleFor(idle)
				ev.Servers[0].Need = Urgent
				add(t, compare(t, tableOf(k, Route{})), ev)
				if got, want := k.told[0].Expires.Truncate(time.Second), DefaultTimeouts.TCP-idle; got != want {
					t.Errorf("expires after %s, want %s", got, want)
				}
			})
		})
	}
}

// An entry whose later sync messages were lost must not expire before its connection has been idle for the timeout.
func TestStaleEntriesAreRefreshed(t *testing.T) {
	const idle = time.Minute
	atDirector := func(p ipvs.Protocol, state string, to netip.AddrPort) func() *Evidence {
		return func() *Evidence {
			e := Entry{Protocol: p, Client: client, Virtual: vip, Destination: to, State: state, Last: time.Now().Add(-idle)}
			return &Evidence{Directors: []DirectorList{{Asked: time.Now(), Entries: []Entry{e}}}}
		}
	}
	atAgent := func() *Evidence { return socketIdleFor(idle) }
	tcp, udp := DefaultTimeouts.TCP-idle, DefaultTimeouts.UDP-idle
	for name, tc := range map[string]struct {
		protocol      ipvs.Protocol
		state         string
		expires, want time.Duration
		evidence      func() *Evidence
	}{
		"by an agent":               {ipvs.TCP, established, time.Minute, tcp, atAgent},
		"by a director":             {ipvs.TCP, established, time.Minute, tcp, atDirector(ipvs.TCP, established, server)},
		"UDP":                       {ipvs.UDP, "UDP", time.Minute, udp, atDirector(ipvs.UDP, "UDP", server)},
		"UDP to another server":     {ipvs.UDP, "UDP", time.Minute, 0, atDirector(ipvs.UDP, "UDP", netip.MustParseAddrPort("10.0.0.12:80"))},
		"within the refresh period": {ipvs.TCP, established, tcp - 10*time.Second, 0, atAgent},
		"newer than the evidence":   {ipvs.TCP, established, DefaultTimeouts.TCP, 0, atDirector(ipvs.TCP, established, server)},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				own := ipvs.Connection{Protocol: tc.protocol, Client: client, Virtual: vip, Destination: server, State: tc.state, Expires: tc.expires}
				table := &Table{Kernel: listing{entries: []ipvs.Connection{own}}, Holds: func(netip.Addr) bool { return true }}
				if got := correctedLife(t, table, tc.evidence()); got != tc.want {
					t.Errorf("gets the timeout %s, want %s", got, tc.want)
				}
			})
		})
	}
}

// A handshake that never completes, such as one of a flood, expires at the new director when it would have at the last one.
func TestHandshakesKeepTheirTimeout(t *testing.T) {
	atDirector := func(idle time.Duration) *Evidence {
		e := Entry{Protocol: ipvs.TCP, Client: client, Virtual: vip, Destination: server, State: opening, Last: time.Now().Add(-idle)}
		return &Evidence{Directors: []DirectorList{{Asked: time.Now(), Entries: []Entry{e}}}}
	}
	for name, tc := range map[string]struct {
		evidence   func(idle time.Duration) *Evidence
		idle, want time.Duration
	}{
		"at a director":            {atDirector, 20 * time.Second, 40 * time.Second},
		"added there for a socket": {atDirector, 5 * time.Minute, 10 * time.Minute},
		"at an agent":              {socketIdleFor, 0, time.Minute},
		"completed at an agent":    {socketIdleFor, time.Second, DefaultTimeouts.TCP - time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				table := &Table{Kernel: listing{}, Holds: func(netip.Addr) bool { return true }}
				if got := correctedLife(t, table, tc.evidence(tc.idle)); got != tc.want {
					t.Errorf("gets the timeout %s, want %s", got, tc.want)
				}
			})
		})
	}
}

// recorder is a kernel that keeps the sync messages.
type recorder struct {
	listing
	told []ipvs.Synced
}

func (r *recorder) Tell(_ context.Context, _ ipvs.Daemon, list []ipvs.Synced, _ bool) error {
	r.told = append(r.told, list...)
	return nil
}

// An entry without a server drops the FIN of its client. Unless it is bound, the retransmissions keep it alive, and never arrive.
func TestClosingConnectionsAreBound(t *testing.T) {
	for _, tc := range []struct {
		state string
		bound bool
	}{{established, true}, {halfClosed, true}, {"CLOSE_WAIT", true}, {"LAST_ACK", true}, {"TIME_WAIT", true}, {reset, false}} {
		t.Run(tc.state, func(t *testing.T) {
			own := ipvs.Connection{Protocol: ipvs.TCP, Client: client, Virtual: vip, Destination: server, State: tc.state, Expires: 9 * time.Second}
			k := &recorder{listing: listing{entries: []ipvs.Connection{own}}}
			table := tableOf(k, Route{Forward: ipvs.Tunnel})
			if err := table.Rebind(t.Context(), func(netip.Addr) bool { return true }, func() error { return nil }); err != nil {
				t.Fatal(err)
			}
			if bound := len(k.told) == 1 && k.told[0].State == tc.state; bound != tc.bound {
				t.Errorf("the kernel got %+v", k.told)
			}
		})
	}
}

// scheduler is a kernel that has scheduled all its connections itself.
type scheduler struct{ recorder }

func (s *scheduler) ConnectionOrigins(ctx context.Context, f func(ipvs.Connection, bool) error) error {
	return s.recorder.ConnectionOrigins(ctx, func(c ipvs.Connection, _ bool) error { return f(c, false) })
}

// Sending an entry again can revive its connection, which only an agent that sees it can end.
func TestScheduledConnectionsAreOnlyBoundWithAnAgent(t *testing.T) {
	agent := func(sees bool) []ServerList {
		return []ServerList{{Addresses: []netip.Addr{server.Addr()}, Sees: func(netip.AddrPort) bool { return sees }}}
	}
	for name, tc := range map[string]struct {
		agents  []ServerList
		forward ipvs.Forward
		want    int
	}{
		"seen":     {agent(true), ipvs.DirectRoute, 1},
		"not seen": {agent(false), ipvs.DirectRoute, 0},
		"NAT":      {agent(true), ipvs.Masq, 0},
		"no agent": {nil, ipvs.DirectRoute, 0},
	} {
		t.Run(name, func(t *testing.T) {
			own := ipvs.Connection{Protocol: ipvs.TCP, Client: client, Virtual: vip, Destination: server, State: established, Expires: time.Minute}
			k := &scheduler{recorder{listing: listing{entries: []ipvs.Connection{own}}}}
			table := tableOf(k, Route{Forward: tc.forward})
			c := compare(t, table)
			add(t, c, &Evidence{Servers: tc.agents})
			_, err := c.Settle(true)
			if err != nil || len(k.told) != tc.want {
				t.Errorf("the kernel got %+v, want %d entries: %v", k.told, tc.want, err)
			}
		})
	}
}

// corrections returns what complete lists would change in the table.
func (t *Table) corrections(ctx context.Context, ev *Evidence) (out []Correction, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	c := NewComparison(ctx, func() *Table { return t }, nil, true)
	latest := make(map[key]Correction)
	c.send = func(_ *Table, list []Correction) error {
		for _, x := range list {
			x.New = x.New || latest[x.key()].New
			latest[x.key()] = x
		}
		return nil
	}
	if _, err := c.Add(ev); err != nil {
		return nil, err
	}
	if _, err := c.awaitReading(true, endlessPatience); err != nil {
		return nil, err
	}
	return slices.Collect(maps.Values(latest)), nil
}
