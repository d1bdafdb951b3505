package changes

import (
	"maps"
	"testing"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster/gossip"
)

// drover apply reports which directors cannot advertise the VIPs of a specification.
func TestWithoutRouters(t *testing.T) {
	others := map[string]gossip.Director{"d2": {Routing: &gossip.Routing{}}, "d3": {}}
	for text, want := range map[string]map[string]string{
		"vips: [192.0.2.10]\nservices: []\n": nil,
		"vips: [192.0.2.10, {address: 198.51.100.10, announce: bgp}]\nservices: []\n": {
			"d3": "its own file has no bgp:, which VIP 198.51.100.10 needs (announce: bgp)"},
	} {
		f, err := spec.ParseSpec("t", []byte(text))
		if err != nil {
			t.Fatal(err)
		}
		if got := withoutRouters(f.Spec.VIPs, others); !maps.Equal(got, want) {
			t.Errorf("%s: %v, want %v", text, got, want)
		}
	}
}
