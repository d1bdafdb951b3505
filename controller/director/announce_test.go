package director

import (
	"fmt"
	"net/netip"
	"testing"

	"github.com/drover-lb/drover/api/spec"
)

func TestUnmanagedVIPs(t *testing.T) {
	const services = `services: [{address: 192.0.2.2, port: 80, pool: a}, {address: 192.0.2.2, port: 81, pool: a},
  {address: 192.0.2.1, port: 80, pool: a}, {address: 192.0.2.3, port: 80, pool: a}, {fwmark: 1, real_servers: [10.0.0.11]}]`
	for vips, want := range map[string]string{
		"[]":                                "[192.0.2.1 192.0.2.2] true",
		"[192.0.2.1]":                       "[192.0.2.2] true",
		"[192.0.2.1, 192.0.2.2, 192.0.2.3]": "[] false",
	} {
		f, err := spec.ParseSpec("site.yaml", []byte("vips: "+vips+"\n"+services))
		if err != nil {
			t.Fatal(err)
		}
		listed := false
		got := unmanagedVIPs(&f.Spec, func() (map[netip.Addr]bool, error) {
			listed = true
			ip := netip.MustParseAddr
			return map[netip.Addr]bool{ip("192.0.2.1"): true, ip("192.0.2.2"): true, ip("10.0.0.5"): true}, nil
		})
		if text := fmt.Sprint(got, listed); text != want {
			t.Errorf("vips: %s: got %s, want %s", vips, text, want)
		}
	}
}
