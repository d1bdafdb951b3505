package iprange

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
)

func TestParse(t *testing.T) {
	for _, x := range []struct{ name, text, want string }{
		{"an address", "192.0.2.7", "[192.0.2.7/32] <nil>"},
		{"a prefix", "2001:db8::/64", "[2001:db8::/64] <nil>"},
		{"a range", "192.0.2.240-192.0.2.250", "[192.0.2.240/29 192.0.2.248/31 192.0.2.250/32] <nil>"},
		{"spaces and a carry", "192.0.2.255 - 192.0.3.1", "[192.0.2.255/32 192.0.3.0/31] <nil>"},
		{"IPv6", "2001:db8::1-2001:db8::3", "[2001:db8::1/128 2001:db8::2/127] <nil>"},
		{"all addresses", "0.0.0.0-255.255.255.255", "[0.0.0.0/0] <nil>"},
		{"reversed", "192.0.2.9-192.0.2.1", "write 192.0.2.1-192.0.2.9"},
		{"two families", "192.0.2.9-2001:db8::1", "different families"},
		{"an abbreviated end", "192.0.2.10-20", "a range such as"},
		{"a zone", "fe80::1%eth0", "is not an address"},
		{"host bits", "192.0.2.130/26", "write 192.0.2.128/26"},
	} {
		t.Run(x.name, func(t *testing.T) {
			if got := fmt.Sprint(Parse(x.text)); !strings.Contains(got, x.want) {
				t.Errorf("got %s, want %s", got, x.want)
			}
		})
	}
}

func TestSubtractAndIntersect(t *testing.T) {
	all := []netip.Prefix{netip.MustParsePrefix("192.0.2.0/29"), netip.MustParsePrefix("2001:db8::/64")}
	some, _ := Parse("192.0.2.3-192.0.2.20")
	if got, want := fmt.Sprint(Subtract(all, some)), "[192.0.2.0/31 192.0.2.2/32 2001:db8::/64]"; got != want {
		t.Errorf("Subtract: got %s, want %s", got, want)
	}
	if got, want := fmt.Sprint(Intersect(all, some)), "[192.0.2.3/32 192.0.2.4/30]"; got != want {
		t.Errorf("Intersect: got %s, want %s", got, want)
	}
}
