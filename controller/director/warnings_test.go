package director

import (
	"testing"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/conf/bgpconf"
)

// Clients cannot reach a VIP that lacks announce: bgp, so the missing key is reported.
func TestUnusedRouters(t *testing.T) {
	for vips, want := range map[string]bool{
		"[]": false,
		"[{address: 198.51.100.10, announce: bgp}, 192.0.2.10]": false,
		"[198.51.100.10]": true,
	} {
		f, err := spec.ParseSpec("t", []byte("vips: "+vips+"\nservices: []\n"))
		if err != nil {
			t.Fatal(err)
		}
		if unusedRouters(f) {
			t.Errorf("%s without routers", vips)
		}
		if f.BGP = new(bgpconf.Options); unusedRouters(f) != want {
			t.Errorf("%s: %t", vips, !want)
		}
	}
}
