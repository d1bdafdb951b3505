package spec

import (
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// A standalone director only uses BFD if it is configured.
func TestBFDWithoutACluster(t *testing.T) {
	for more, want := range map[string]time.Duration{"": 0, ", bfd: 500ms": 500 * time.Millisecond} {
		path := filetest.Temp(t, "director.yaml", "director: {interface: eth0}\nbgp: {as: 65001, peers: [{address: 10.0.0.1, as: 65000}]"+more+"}\nvips: [{address: 198.51.100.10, announce: bgp}]\nservices: []\n")
		f, err := Load(path)
		if err != nil || f.BGP.BFD != want {
			t.Errorf("%q: %+v, %v", more, f.BGP, err)
		}
	}
}
