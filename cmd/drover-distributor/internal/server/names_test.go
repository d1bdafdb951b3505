package server

import (
	"errors"
	"net/netip"
	"testing"
	"time"

	"github.com/drover-lb/drover/distributor/balance"
	"github.com/drover-lb/drover/distributor/config"
	"github.com/drover-lb/drover/distributor/resolve"
	"github.com/drover-lb/drover/internal/admin"
)

var firstAddress, secondAddress = netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2")

// resolvedPool returns a configuration in which app.test. has the addresses, and the status of its pool.
func resolvedPool(t *testing.T, others string, addresses ...netip.Addr) (*config.File, []balance.Status) {
	t.Helper()
	f, err := config.Parse("", []byte("{listeners: [{address: 127.0.0.1, port: 80}], routes: [{pool: a}],"+
		"pools: [{name: a, port: 80, real_servers: [App.test., "+others+"]}]}"))
	if err != nil {
		t.Fatal(err)
	}
	f = f.WithAddresses(func(string) ([]netip.Addr, string) { return addresses, "" })
	return f, []balance.Status{balance.New(&f.Pools[0], nil).Status(0)}
}

func TestPoolRetainsItsLastAddresses(t *testing.T) {
	now := time.Now()
	known := map[string]resolve.Result{
		"app.test.": {Unexpired: []netip.Addr{firstAddress, secondAddress}, Err: errors.New("no such host"), FailingSince: now},
	}
	for _, row := range []struct {
		others, firstState string
		want               int
	}{{"", "up", 1}, {"", "down", 0}, {"10.0.0.9", "up", 0}, {"10.0.0.9", "down", 1}, {"{address: 10.0.0.9, backup: true}", "up", 1}} {
		f, pools := resolvedPool(t, row.others, firstAddress)
		pools[0].Servers[0].State = row.firstState
		if got := indispensableAddresses(f, pools, known); len(got) != row.want {
			t.Errorf("%v: got %v", row, got)
		}
		if early, late := failingLookups(f, known, now), failingLookups(f, known, now.Add(lookupGrace)); len(early) > 0 || len(late) != 1 {
			t.Errorf("%v: got the problems %v, and then %v", row, early, late)
		}
	}
}

func TestDrainFollowsItsAddress(t *testing.T) {
	answers := [][]netip.Addr{{firstAddress}, {firstAddress, secondAddress}, {secondAddress}}
	for _, before := range answers[:2] {
		f, pools := resolvedPool(t, "", before...)
		nameByAddress(pools, f, "10.0.0.1")
		list := findServers(pools, admin.DrainTarget{Server: "10.0.0.1"})
		for _, after := range answers {
			f, _ := resolvedPool(t, "", after...)
			for _, s := range list.configuredIn(f).apply(f).Pools[0].Servers {
				if want := s.Address.Addr() == firstAddress; (s.Weight == 0) != want || (list.of("a", s.Name) != nil) != want {
					t.Errorf("%v, then %v: got %+v", before, after, s)
				}
			}
		}
	}
}
