package initfiles

import (
	"testing"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
)

// Names and addresses from the options of drover init become parts of YAML files and of paths.
func FuzzParseAddresses(f *testing.F) {
	for _, seed := range []string{"10.0.0.11", "db1=fd00::15", "a b=10.0.0.1", "10.0.0.100/24", "::ffff:10.0.0.1/120", "fe80::1%../x"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		nodes, _ := ParseNodes([]string{text}, "web")
		for _, n := range nodes {
			if !clusterconf.ValidName(n.Name) || n.Address.Zone() != "" || spec.CheckUnicast(n.Address) != nil {
				t.Errorf("%q gives the node %+v", text, n)
			}
		}
		var c Cluster
		if c.ParseVIPs([]string{text}) == nil && (c.VIPs[0].Zone() != "" || c.Bits[c.VIPs[0]] > c.VIPs[0].BitLen()) {
			t.Errorf("%q gives the VIP %v with %v", text, c.VIPs, c.Bits)
		}
	})
}
