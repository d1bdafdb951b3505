package spec

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
)

func parseWebService(keys string) (*File, error) {
	return ParseSpec("site.yaml", []byte("vips: [192.0.2.10]\nservices:\n  - {name: web, address: 192.0.2.10, port: 80, "+keys+"}\n"))
}

func TestInvalidSharesMembersAndBackups(t *testing.T) {
	for keys, want := range map[string]string{
		"scheduler: wrr, pool: {blue: 95, green: 50}":    "add up to 145",
		"scheduler: wrr, pool: {blue: 0, green: 0}":      "add up to 0",
		"scheduler: wrr, pool: {blue: 101, green: -1}":   "between 0 and 100",
		"scheduler: wrr, pool: {blue: 99.5, green: 0.5}": "pool: blue",
		"scheduler: wrr, pool: {blue: 100, green: }":     "green has no share",
		"scheduler: wrr, pool: {Blue: 95, green: 5}":     `"Blue" must be`,
		"scheduler: wrr, pool: {blue: 50, blue: 50}":     "blue",
		"pool: {}":                   "must have 1 to 16",
		"pool: {blue: 95, green: 5}": "drover service edit web --scheduler wrr",
		"pool: {blue: 100, green: 0}, real_servers: [10.0.0.1]":                             "list only backup servers",
		"real_servers: [10.0.0.1], members: [{name: a}]":                                    "requires pool",
		"pool: web, members: [{weight: 2}]":                                                 "name",
		"pool: web, members: [{name: a}, {name: a}]":                                        "listed twice",
		"pool: web, members: [{name: a, weight: 65536}]":                                    "between 0 and 65535",
		"pool: web, members: [{name: a, lower_threshold: 5}]":                               "needs an upper_threshold",
		"pool: web, members: [{name: a, backup: true}]":                                     "requires checks",
		"real_servers: [{address: 10.0.0.1, backup: true}]":                                 "requires checks",
		"pool: web, members: [{name: a, drain: true}], drained_members: [{name: a}]":        "also drained in members",
		"pool: web, checks: tcp, health: {sorry_server: {address: 10.0.0.9, backup: true}}": "only for real servers",
		"pool: web, drain: {self: true}":                                                    "only allowed for a real server",
	} {
		_, err := parseWebService(keys)
		if err == nil || !strings.Contains(err.Error(), want) || !strings.HasPrefix(err.Error(), "site.yaml:3:") {
			t.Errorf("%s: %v, want %q in line 3", keys, err, want)
		}
	}
}

func TestMembersOfSeveralPools(t *testing.T) {
	var members []Member
	for entry := range strings.FieldsSeq("a:web b:web c:web c:canary d:old") {
		name, pool, _ := strings.Cut(entry, ":")
		members = append(members, Member{Name: name, Pool: pool, Weight: 5, Address: netip.AddrFrom4([4]byte{10, 0, 0, name[0]}),
			VIPs: []netip.Addr{netip.MustParseAddr("192.0.2.10")}})
	}
	for keys, want := range map[string]string{
		"pool: {web: 95, canary: 5, old: 0}": "a web 5, b web 5, c canary 5, d old 0 zero",
		"pool: {web: 100, canary: 0}":        "a web 5, b web 5, c canary 0 zero",
		"pool: {canary: 100}":                "c  5",
		"pool: web, members: [{name: a, weight: 0}, {name: b, upper_threshold: 9, backup: true}, " +
			"{name: c, drain: {self: true}}, {name: x}]": "a  0, b  5 9 backup, c  5 drained",
	} {
		f, err := parseWebService("scheduler: wrr, checks: tcp, backups: one, " + keys)
		if err != nil {
			t.Fatal(err)
		}
		if again, err := ParseSpec("", f.Spec.Format()); err != nil || !again.Spec.Equal(&f.Spec) {
			t.Errorf("%s: formatting changes it: %v\n%s", keys, err, f.Spec.Format())
		}
		svc := f.Spec.Expand(members).Services[0]
		var got []string
		for _, r := range svc.RealServers {
			share, _ := svc.ShareOf(&r)
			text := fmt.Sprint(r.Name, " ", share.Pool, " ", r.Weight)
			marks := map[string]bool{" zero": r.ZeroShare, " drained": r.Drain.On, fmt.Sprint(" ", r.Upper, " backup"): r.Backup}
			for suffix, applies := range marks {
				if applies {
					text += suffix
				}
			}
			got = append(got, text)
		}
		if strings.Join(got, ", ") != want {
			t.Errorf("%s: %q, want %q", keys, got, want)
		}
		if pools := f.Spec.Pools(); len(pools) != len(svc.PoolNames()) {
			t.Errorf("%s: only %v get the VIP", keys, pools)
		}
	}
}

func TestCompareShowsSharesAndMembers(t *testing.T) {
	old, err := parseWebService("scheduler: wrr, pool: blue, members: [{name: a, weight: 2}, {name: b, weight: 2}]")
	next, errNext := parseWebService("scheduler: wrr, pool: {blue: 95, green: 5}, backups: one, members: [{name: a, weight: 2}, {name: b}]")
	if err != nil || errNext != nil {
		t.Fatal(err, errNext)
	}
	const want = "- web: pool: blue; + web: pool: {blue: 95, green: 5}; + web: backups: one; " +
		"- web: member: {name: b, weight: 2}; + web: member: {name: b}"
	if got := strings.Join(Compare(&old.Spec, &next.Spec), "; "); got != want {
		t.Errorf("got %s", got)
	}
}

func TestSchedulersForShares(t *testing.T) {
	for keys, want := range map[string]bool{ // whether the error is about the shares
		"scheduler: wrr, pool: {blue: 95, green: 5}":  false,
		"scheduler: mh, pool: {blue: 95, green: 5}":   false,
		"scheduler: wlc, pool: {blue: 100, green: 0}": false,
		"scheduler: wlc, pool: {blue: 95, green: 5}":  true,
		"scheduler: WRR!, pool: {blue: 95, green: 5}": false, // one mistake gets one error
	} {
		_, err := parseWebService(keys)
		if got := strings.Contains(fmt.Sprint(err), "need the scheduler wrr or mh"); got != want {
			t.Errorf("%s: %v", keys, err)
		}
	}
}

func TestHostInSeveralPoolsBelongsToTheSmallest(t *testing.T) {
	svc := new(Service)
	svc.SetShares([]Share{{"blue", 50}, {"green", 50}})
	for entries, want := range map[string]uint8{
		"a:blue a:green b:blue":  2,
		"a:green a:blue b:blue":  2,
		"a:blue a:green b:green": 1,
		"a:blue a:green":         1, // the first of equal ones
		"a:green a:blue":         1,
		"a:blue b:blue a:other":  1,
		"a:other":                0,
	} {
		var members []Member
		for entry := range strings.FieldsSeq(entries) {
			name, pool, _ := strings.Cut(entry, ":")
			members = append(members, Member{Name: name, Pool: pool})
		}
		if got := svc.assignPools(members)["a"]; got != want {
			t.Errorf("%s: a is in pool %d, want %d", entries, got, want)
		}
	}
}

func TestServiceWithoutPools(t *testing.T) {
	svc := new(Service)
	if svc.HasPool("") {
		t.Error("it has the pool without a name")
	}
	if share, ok := svc.ShareOf(&RealServer{PoolNumber: 1}); ok {
		t.Errorf("a former member has the share %+v", share)
	}
}
