package server

import (
	"encoding/json"
	"errors"
	"net/netip"
	"testing"
	"time"

	"github.com/drover-lb/drover/api/routes"
	"github.com/drover-lb/drover/distributor/balance"
	"github.com/drover-lb/drover/distributor/resolve"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/conf/distconf"
)

var firstAddress, secondAddress = netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2")

// resolvedPool returns a configuration in which app.test. has the addresses, and the status of its pool.
func resolvedPool(t *testing.T, others string, addresses ...netip.Addr) (*distconf.File, []admin.BalanceStatus) {
	t.Helper()
	f, err := distconf.Parse("", []byte("{listeners: [{address: 127.0.0.1, port: 80}], routes: [{pool: a}],"+
		"pools: [{name: a, port: 80, real_servers: [App.test., "+others+"]}]}"))
	if err != nil {
		t.Fatal(err)
	}
	f = f.WithServerAddresses(func(*distconf.Pool, *distconf.NamedServer) ([]netip.Addr, string) { return addresses, "" })
	return f, []admin.BalanceStatus{balance.New(&f.Pools[0], nil).Status(0)}
}

func TestPoolRetainsWorkingAddresses(t *testing.T) {
	now, both := time.Now(), []netip.Addr{firstAddress, secondAddress}
	confirmed := now.Add(-time.Minute)
	recent := resolve.Result{Addresses: both, Err: errors.New("no such host"), Confirmed: confirmed, MissingSince: now, Missing: true}
	old, servfail := recent, recent
	old.Addresses, old.Unexpired = nil, both
	servfail.Missing = false
	expired := old
	expired.Unexpired = nil
	for name, row := range map[string]struct {
		result              resolve.Result
		others              string
		unchecked, othersUp bool
		lapse               time.Time
		want                int
	}{
		"missing briefly":              {result: recent, others: "10.0.0.9", othersUp: true, unchecked: true, want: 1},
		"lapse before the last lookup": {result: recent, lapse: confirmed.Add(-time.Second), want: 1},
		"lapse before NXDOMAIN":        {result: recent, lapse: confirmed.Add(time.Second)},
		"lapse during SERVFAIL":        {result: servfail, lapse: now, want: 1},
		"only server":                  {result: old, want: 1},
		"only server with a lapse":     {result: old, lapse: now},
		"only server without checks":   {result: old, unchecked: true},
		"TTL has ended":                {result: expired},
		"another server is up":         {result: old, others: "10.0.0.9", othersUp: true},
		"another server is down":       {result: old, others: "10.0.0.9", want: 1},
		"only a backup is up":          {result: old, others: "{address: 10.0.0.9, backup: true}", othersUp: true, want: 1},
	} {
		f, pools := resolvedPool(t, row.others, firstAddress)
		if !row.unchecked {
			f.Pools[0].Checks = make([]distconf.Check, 1)
		}
		if row.others != "" && !row.othersUp {
			pools[0].Servers[0].State = "down"
		}
		lapses := map[[2]string]time.Time{{"a", f.Pools[0].Names[0].Name}: row.lapse}
		if got := workingAddresses(f, pools, lapses, map[string]resolve.Result{"app.test.": row.result}); len(got) != row.want {
			t.Errorf("%s: got %v, want %d addresses", name, got, row.want)
		}
	}
}

func TestRemovedAddressesStayRemovedAfterAnUpgrade(t *testing.T) {
	f, _ := resolvedPool(t, "", firstAddress)
	inUse, _ := addressesInUse(f, map[string]resolve.Result{"app.test.": {MissingSince: time.Now()}, "gone.": {MissingSince: time.Now()}})
	state, _ := json.Marshal(inheritance{Retained: inUse})
	next := &site{events: new(routes.EventLog), names: resolve.New("", nil, nil)}
	if err := next.inherit(state); err != nil {
		t.Fatal(err)
	}
	for a, want := range map[poolAddress]bool{
		{"a", "app.test.", netip.AddrPortFrom(firstAddress, 80)}:  true,
		{"a", "app.test.", netip.AddrPortFrom(secondAddress, 80)}: false,
		{"b", "app.test.", netip.AddrPortFrom(firstAddress, 80)}:  false,
		{"a", "gone.", netip.AddrPortFrom(firstAddress, 80)}:      false,
		{"a", "resolved.", netip.AddrPortFrom(firstAddress, 80)}:  true,
	} {
		if got := next.retainer(nil)(a); got != want {
			t.Errorf("%v: got %t", a, got)
		}
	}
}

func TestFailingLookupsAreAProblem(t *testing.T) {
	now := time.Now()
	known := map[string]resolve.Result{"app.test.": {Err: errors.New("no such host"), FailingSince: now}}
	f, _ := resolvedPool(t, "", firstAddress)
	if early, late := failingLookups(f, known, now), failingLookups(f, known, now.Add(lookupGrace)); len(early) > 0 || len(late) != 1 {
		t.Errorf("got the problems %v, and then %v", early, late)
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
