package changes

import (
	"context"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/arp"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/clustertest"
	"github.com/drover-lb/drover/cluster/gossip/gossiptest"
	"github.com/drover-lb/drover/controller/director/internal/store"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
)

// A change that adds the address of another host as a VIP is rejected with its line number. Neighbours are probed only for new VIPs.
func TestRejectUsedAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var net clustertest.Network
		n1, _ := gossiptest.Join(t, &net, "d1", cluster.Director)
		o := &clusterconf.Options{Name: "d1", Groups: []string{"default"}}
		st, err := store.Open(store.Options{Settings: o, File: &spec.File{Cluster: o, Director: spec.Options{Interface: "eth0"}}})
		if err != nil {
			t.Fatal(err)
		}
		d1 := &Sequencer{store: st, o: Options{Settings: o, Node: n1}}
		own := n1.Address().Addr().String()
		var asked []string
		d1.o.InUse = func(_ context.Context, claims []arp.Claim) map[netip.Addr]string {
			for _, c := range claims {
				asked = append(asked, c.Addr.String())
			}
			return map[netip.Addr]string{netip.MustParseAddr("192.0.2.9"): "in use by somebody"}
		}
		check := func(vips string) string {
			t.Helper()
			d, err := d1.prepare(&request{Change: admin.Change{Content: "services: []\nvips:\n- " + strings.ReplaceAll(vips, " ", "\n- ") + "\n"}})
			if err != nil {
				t.Fatal(err)
			}
			err = d1.rejectUsedAddresses(t.Context(), &d)
			if err := st.SetOwn(d.full); err != nil {
				t.Fatal(err)
			}
			if err != nil {
				return err.Error()
			}
			return ""
		}
		for _, tc := range []struct{ vips, want, asked string }{
			{"192.0.2.1", "", "192.0.2.1"},
			{"192.0.2.1 192.0.2.2", "", "192.0.2.2"},
			{"192.0.2.2 192.0.2.9", "the specification:4:3: vips[1]: address: 192.0.2.9 is in use by somebody: must be", "192.0.2.9"},
			{"192.0.2.2 192.0.2.9", "", ""}, // already in force, as after apply --force
			{"192.0.2.2 " + own, "the specification:4:3: vips[1]: address: " + own + " is the address of node d1: must be", ""},
		} {
			asked = nil
			if got := check(tc.vips); !strings.HasPrefix(got, tc.want) || (got == "") != (tc.want == "") || strings.Join(asked, " ") != tc.asked {
				t.Errorf("%s: %q, asked %q", tc.vips, got, asked)
			}
		}
	})
}
