package balance

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/drover-lb/drover/internal/conf/distconf"
)

func poolFrom(t *testing.T, text string) *Pool {
	t.Helper()
	f, err := distconf.Parse("f", []byte("listeners: [{address: 127.0.0.1, port: 80}]\nroutes: [{pool: p}]\n"+
		"pools: [{name: p, port: 80, "+text+"}]"))
	if err != nil {
		t.Fatal(err)
	}
	f = f.WithServerAddresses(func(_ *distconf.Pool, s *distconf.NamedServer) ([]netip.Addr, string) {
		n := s.Host[len(s.Host)-1:]
		return []netip.Addr{netip.MustParseAddr("10.1.0." + n), netip.MustParseAddr("fd00::" + n)}, ""
	})
	return New(&f.Pools[0], nil)
}

// selected returns the names of all servers that attempts select after the servers in failed have failed.
func selected(p *Pool, failed ...int) (names []string) {
	k := p.Picker()
	for n := range uint64(64) {
		random, avoid := n*0x9e3779b97f4a7c15, -1
		if len(failed) > 0 {
			avoid = failed[len(failed)-1]
		}
		i, outcome := k.Pick(1, random, random, avoid)
		if len(failed) > 1 {
			if outcome == Picked {
				p.Done(i, Ended, 1)
			}
			i, outcome = k.Last(1, random, random, failed)
		}
		name := [...]string{Full: "queue", Down: "none"}[outcome]
		if outcome == Picked {
			name = p.config.Servers[i].Name
			p.Done(i, Ended, 1)
		}
		names = append(names, name)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func expectSelected(t *testing.T, when string, got []string, want ...string) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("%s: got %q, want %q", when, got, want)
	}
}

const primaryAndBackups = `real_servers: [{name: a, address: 10.0.0.1}, {name: b, address: 10.0.0.2, backup: true},
  {name: c, address: 10.0.0.3, backup: true}]`

func TestFailClosed(t *testing.T) {
	for _, method := range []string{"leastconn", "roundrobin", "hash"} {
		p := poolFrom(t, "balance: "+method+", fail_closed: true, backups: one, checks: tcp, max_fails: 1, "+primaryAndBackups)
		expectSelected(t, "before the first check", selected(p), "none")
		for i := range 3 {
			p.SetUp(i, true)
		}
		p.count(0)
		p.Done(0, Failed, 1)
		expectSelected(t, "while a is ejected", selected(p), "a")
		expectSelected(t, "in a retry", selected(p, 0), "a")
		expectSelected(t, "in the last attempt", selected(p, 0, 0), "a")
		p.SetUp(0, false)
		expectSelected(t, "while a is down", selected(p, 1, 1), "b")
		p.SetUp(1, false)
		expectSelected(t, "while a and b are down", selected(p), "c")
		p.SetUp(2, false)
		expectSelected(t, "while all are down", selected(p), "none")
		expectSelected(t, "in the last attempt while all are down", selected(p, 2, 2), "none")
		if p.Picker().Keep(1, 2) != Down {
			t.Error("a session stays on a server that is down")
		}
	}
}

func TestBackupsInTheOrderOfTheFile(t *testing.T) {
	p := poolFrom(t, `backups: one, real_servers: [10.0.0.1, {address: db2, backup: true}, {name: c, address: 10.0.0.3, backup: true}]`)
	p.SetUp(0, false)
	expectSelected(t, "a name before an address", selected(p), "db2:80")
}

func TestRetryWaitsForBusyServer(t *testing.T) {
	for _, method := range []string{"leastconn", "roundrobin", "hash"} {
		p := poolFrom(t, "balance: "+method+", max_connections: 1, real_servers: [10.0.0.1, 10.0.0.2]")
		p.count(0)
		expectSelected(t, method, selected(p, 1), "queue")
		expectSelected(t, method+", last attempt", selected(p, 1, 1), "queue")
	}
}

func TestOtherFamilyIsAFallback(t *testing.T) {
	p := poolFrom(t, "real_servers: [app1, app2]")
	expectSelected(t, "while IPv4 works", selected(p), "app1:80", "app2:80")
	if list := p.Status(1).Servers; len(list) != 2 {
		t.Errorf("the status has unused addresses: %v", list)
	}
	p.SetUp(0, false)
	expectSelected(t, "while one IPv4 address is down", selected(p), "app1:80/fd00::1", "app2:80")
	expectSelected(t, "in a retry", selected(poolFrom(t, "real_servers: [app1]"), 0), "app1:80/fd00::1")
}
