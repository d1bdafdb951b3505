package gossip

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"

	"github.com/drover-lb/drover/cluster"
)

// An omitted service must not appear to have the order of its addresses: a director that restarts would change a correct table.
func TestOrderOfManyServices(t *testing.T) {
	for _, c := range []struct {
		name                  string
		vips, services, pools int
		all, complete         bool
	}{
		{"a small site", 10, 10, 10, true, true},
		{"a thousand real servers", 1000, 103, 1, true, true},
		{"a few pools", 1000, 1000, 5, true, true},
		{"a pool for each service", 1000, 1000, 1000, false, false},
		{"little room", 4600, 1000, 1, false, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			order := make(map[string][]string)
			for i := range c.services {
				service := fmt.Sprint("TCP 192.0.2.10:", i+1)
				for j := range 10 {
					order[service] = append(order[service], fmt.Sprintf("10.0.0.%d:%d", 20-j, 1+i%c.pools))
				}
			}
			d := Director{Routing: &Routing{Order: order, VIPs: slices.Repeat([]netip.Addr{netip.MustParseAddr("192.0.2.10")}, c.vips)}}.Fit()
			found := 0
			for service, want := range order {
				if got, known := d.Routing.OrderOf(service); slices.Equal(got, want) {
					found++
				} else if known {
					t.Fatalf("%s has the order %v, want %v", service, got, want)
				}
			}
			if Size(d) > cluster.MaxValue || found == 0 || (found == c.services) != c.all {
				t.Errorf("%d bytes with %d services", Size(d), found)
			}
			if got, known := d.Routing.OrderOf("UDP 192.0.2.10:53"); got != nil || known != c.complete {
				t.Errorf("another service has the order %v, known: %t", got, known)
			}
		})
	}
}
