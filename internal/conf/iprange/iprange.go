// Package iprange converts ranges of addresses to lists of prefixes, and combines such lists.
package iprange

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"go4.org/netipx"
)

// Parse returns the shortest list of prefixes for an address, a prefix, or a range FIRST-LAST.
func Parse(text string) ([]netip.Prefix, error) {
	if p, err := netip.ParsePrefix(text); err == nil && !p.Addr().Is4In6() {
		if p != p.Masked() {
			return nil, fmt.Errorf("%s is not the start of a range: write %s, or %s for one address", p, p.Masked(), p.Addr())
		}
		return []netip.Prefix{p}, nil
	}
	from, to, isRange := strings.Cut(text, "-")
	if !isRange {
		to = from
	}
	first, last := parseAddr(from), parseAddr(to)
	switch {
	case !first.IsValid() || !last.IsValid():
		return nil, fmt.Errorf("%.100q is not an address, a prefix such as 192.0.2.128/26, or a range such as 192.0.2.10-192.0.2.20", text)
	case first.Is4() != last.Is4():
		return nil, fmt.Errorf("%s and %s are of different families: write one range for each", first, last)
	case last.Less(first):
		return nil, fmt.Errorf("the range ends before it begins: write %s-%s", last, first)
	}
	return netipx.IPRangeFrom(first, last).Prefixes(), nil
}

func parseAddr(text string) netip.Addr {
	a, err := netip.ParseAddr(strings.TrimSpace(text))
	if err != nil || a.Zone() != "" {
		return netip.Addr{}
	}
	return a.Unmap()
}

// Last returns the highest address of a prefix.
func Last(p netip.Prefix) netip.Addr { return netipx.PrefixLastIP(p) }

func halves(p netip.Prefix) (low, high netip.Prefix) {
	low = netip.PrefixFrom(p.Addr(), p.Bits()+1)
	return low, netip.PrefixFrom(Last(low).Next(), low.Bits())
}

// Subtract returns the addresses of list that are not in excluded.
func Subtract(list, excluded []netip.Prefix) (out []netip.Prefix) {
	for _, p := range list {
		switch i := slices.IndexFunc(excluded, p.Overlaps); {
		case i < 0:
			out = append(out, p)
		case excluded[i].Bits() > p.Bits():
			low, high := halves(p)
			out = append(out, Subtract([]netip.Prefix{low, high}, excluded)...)
		}
	}
	return out
}

// Intersect returns the addresses that are in both lists.
func Intersect(a, b []netip.Prefix) []netip.Prefix { return Subtract(a, Subtract(a, b)) }
