package admission

import (
	"math/rand/v2"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/conf/iprange"
)

func TestRangesOfAListEqualThoseOfItsSet(t *testing.T) {
	rnd := rand.New(rand.NewPCG(1, 2))
	random := func(most int) (list []netip.Prefix) {
		for range rnd.IntN(most) {
			b := byte(255 * rnd.IntN(2)) // both ends of the address space
			a := netip.AddrFrom16([16]byte(append(slices.Repeat([]byte{b}, 15), byte(rnd.Uint32()))))
			if rnd.IntN(2) == 0 {
				a = netip.AddrFrom4([4]byte{b, b, b, byte(rnd.Uint32())})
			}
			list = append(list, netip.PrefixFrom(a, a.BitLen()-rnd.IntN(7)).Masked())
		}
		return list
	}
	for range 2000 {
		list, excluded := random(40), random(20)
		holes := slices.Collect(rangesOf(excluded))
		got, want := slices.Collect(without(rangesOf(list), holes)), iprange.Set(list, excluded).Ranges()
		if !slices.Equal(got, want) {
			t.Fatalf("%v without %v: got %v, want %v", list, excluded, got, want)
		}
	}
}

// Each change of the bans builds the tables again.
func BenchmarkRulesFor100000Bans(b *testing.B) {
	rnd, list := rand.New(rand.NewPCG(1, 1)), make([]netip.Prefix, 100_000)
	for i := range list {
		a := netip.AddrFrom4([4]byte{byte(11 + rnd.IntN(200)), byte(rnd.Uint32()), byte(rnd.Uint32()), 0})
		list[i] = netip.PrefixFrom(a, 24+rnd.IntN(9))
	}
	slices.SortFunc(list, netip.Prefix.Compare) // as from package bans
	s := &site{vips: []netip.Addr{netip.MustParseAddr("192.0.2.10")}}
	for b.Loop() {
		newClientRules(s, &Bans{map[string][]netip.Prefix{"": list}})
	}
}

func parseSpec(t *testing.T, text string) *spec.File {
	t.Helper()
	f, err := spec.ParseSpec("", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func prefixList(text string) (out []netip.Prefix) {
	for word := range strings.FieldsSeq(text) {
		out = append(out, netip.MustParsePrefix(word))
	}
	return out
}

const restrictedSite = `
vips: [192.0.2.10, 192.0.2.20, "2001:db8::10"]
never_ban: [203.0.113.7, 198.51.100.9]
services:
  - {name: open, address: 192.0.2.20, port: 80, real_servers: []}
  - {name: web, address: 192.0.2.10, port: 80, real_servers: []}
  - {name: admin, address: 192.0.2.10, port: 8443, real_servers: [], clients: {allow: [198.51.100.0/24], deny: [198.51.100.9]}}
  - {name: mail, address: 192.0.2.10, port: 25, real_servers: [], clients: {deny: [100.64.0.0/24, 255.0.0.0/8]}}
  - {name: six, address: "2001:db8::10", port: 80, real_servers: [], clients: {allow: ["2001:db8:1::/48", 198.51.100.0/24]}}
`

func restrictedRules(t *testing.T) *clientRules {
	t.Helper()
	s := siteOf(parseSpec(t, restrictedSite), nil)
	return newClientRules(s, &Bans{map[string][]netip.Prefix{
		"":                     prefixList("203.0.113.0/24 2001:db8:1:bad::/64"),
		"web":                  prefixList("198.51.100.8/29"),
		s.services[1].endpoint: prefixList("198.18.0.1/32"), // from before the service was renamed
		"admin":                prefixList("198.51.100.128/25 2001:db8:2::/48"),
		"mail":                 prefixList("100.63.0.0/16 100.64.0.0/23"),
	}})
}

func TestRefusedClients(t *testing.T) {
	r := restrictedRules(t)
	for _, tc := range []struct{ to, admitted, refused string }{
		{"192.0.2.20:80", "198.51.100.8 203.0.113.7 2001:db8:1:bad::1", "203.0.113.6 203.0.113.8"},
		{"192.0.2.10:22", "198.51.100.8 100.64.0.1", "203.0.113.6"},
		{"192.0.2.10:80", "0.0.0.1 198.51.100.7 198.51.100.9 198.51.100.16", "198.51.100.8 198.51.100.15 198.18.0.1 203.0.113.6"},
		{"192.0.2.10:8443", "198.51.100.0 198.51.100.127", "0.0.0.0 198.51.100.9 198.51.100.128 203.0.113.7 255.255.255.255"},
		{"192.0.2.10:25", "0.0.0.0 100.64.2.0 254.255.255.255", "100.63.0.0 100.64.0.1 100.64.1.255 255.255.255.255"},
		{"[2001:db8::10]:80", "2001:db8:1::1 203.0.113.6", "::1 2001:db8:2::1 2001:db8:1:bad::1"},
		{"[2001:db8::10]:22", "2001:db8:2::1", "2001:db8:1:bad::1"},
		{"192.0.2.1:80", "203.0.113.6", ""}, // not a VIP
		{"192.0.2.11:80", "203.0.113.6", ""},
		{"[c000:20a::]:80", "203.0.113.6", ""}, // begins with the bytes of 192.0.2.10
	} {
		for want, clients := range map[bool]string{false: tc.admitted, true: tc.refused} {
			for client := range strings.FieldsSeq(clients) {
				if got := r.refuses(netip.MustParseAddr(client), unix.IPPROTO_TCP, netip.MustParseAddrPort(tc.to)); got != want {
					t.Errorf("%s to %s: refused: %t, want %t", client, tc.to, got, want)
				}
			}
		}
	}
}

func scopeOf(r *clientRules, vip string, protocol uint8, port uint16) uint32 {
	a := netip.MustParseAddr(vip)
	return r.scopes[familyOf(a)].find(append(appendAddress(nil, a), endpoint(protocol, port)))
}

// The reason selects the counter.
func TestListsTakePrecedenceOverBans(t *testing.T) {
	r := restrictedRules(t)
	mail := []uint32{scopeOf(r, "192.0.2.10", unix.IPPROTO_TCP, 25)}
	for client, want := range map[string]reason{"100.63.0.1": ban, "100.64.0.1": listed, "100.64.1.1": ban, "255.0.0.1": listed} {
		if got := reason(r.scoped[ipv4].find(appendAddress(mail, netip.MustParseAddr(client)))); got != want {
			t.Errorf("%s: got the reason %d, want %d", client, got, want)
		}
	}
	if !reflect.DeepEqual(r.scoped[ipv6], newClientRules(siteOf(parseSpec(t, restrictedSite), nil), &Bans{map[string][]netip.Prefix{
		"web": prefixList("198.18.0.1/32")}}).scoped[ipv6]) {
		t.Error("the bans of an IPv4 service change the table for IPv6")
	}
}

func TestPacketsWithHiddenPortsOnlyPassAtUnrestrictedVIPs(t *testing.T) {
	r := newClientRules(siteOf(parseSpec(t, restrictedSite), nil), nil)
	for _, tc := range []struct {
		vip      string
		protocol uint8
		want     uint32
	}{
		{"192.0.2.20", truncated, commonScope},
		{"192.0.2.10", truncated, hiddenScope},
		{"192.0.2.10", portless, commonScope},
		{"192.0.2.10", unix.IPPROTO_AH, commonScope},
		{"2001:db8::10", unix.IPPROTO_AH, hiddenScope},
	} {
		if got := scopeOf(r, tc.vip, tc.protocol, 0); got != tc.want {
			t.Errorf("%+v: got the scope %d", tc, got)
		}
	}
}

func TestTableHasNoNeedlessRows(t *testing.T) {
	x := new(newTables(0)[ipv4])
	for _, row := range [][2]uint32{{0, 1}, {5, 1}, {7, 2}, {7, 3}} {
		x.setFrom(row[:1], row[1])
	}
	if want := []uint32{0, 1, 7, 3}; !slices.Equal(x.words, want) {
		t.Errorf("got %v, want %v", x.words, want)
	}
}

func TestIterationOverRangesCanStop(t *testing.T) {
	list := prefixList("10.0.0.0/24 10.0.2.0/24")
	for _, holes := range []string{"", "10.0.0.9/32"} {
		for range without(rangesOf(list), slices.Collect(rangesOf(prefixList(holes)))) {
			break // the runtime panics if the iterator continues
		}
	}
}
