//go:build kernel

package arp

import (
	"net/netip"
	"slices"
	"testing"
	"time"
)

func TestResponders(t *testing.T) {
	w := newWorld(t, "client", "first", "second")
	responders := func(window time.Duration, addrs ...netip.Addr) (found []netip.Addr, err error) {
		<-on(t, w.Machine("client"), func() { found, err = Responders(t.Context(), "eth0", addrs, window) })
		slices.SortFunc(found, netip.Addr.Compare)
		return found, err
	}
	for _, prefix := range []string{"10.0.0.", "fd00::"} {
		host := func(n string) netip.Addr { return netip.MustParseAddr(prefix + n) }
		want := []netip.Addr{host("2"), host("3")}
		if got, err := responders(time.Minute, want...); err != nil || !slices.Equal(got, want) {
			t.Errorf("got %v, %v; want %v", got, err, want)
		}
		// The first address is the client's own, and the last is unused.
		if got, err := responders(2*time.Second, host("1"), host("2"), host("3"), host("9")); err != nil || !slices.Equal(got, want) {
			t.Errorf("with silent addresses: got %v, %v; want %v", got, err, want)
		}
	}
	for _, addrs := range [][]netip.Addr{nil, bothFamilies, {netip.IPv6Loopback()}} {
		if _, err := responders(time.Second, addrs...); err == nil {
			t.Errorf("%v: no error", addrs)
		}
	}
}
