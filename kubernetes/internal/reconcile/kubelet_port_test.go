package reconcile

import (
	"context"
	"net/netip"
	"testing"
	"time"

	"github.com/drover-lb/drover/kubernetes/internal/plan"
)

func TestKubeletPortDistinguishesRebootsFromFirewalls(t *testing.T) {
	in := &plan.Input{Networks: []netip.Prefix{netip.MustParsePrefix("10.0.0.0/24")}}
	for i := range byte(2) {
		in.Nodes = append(in.Nodes, plan.Node{Selected: true, Internal: []netip.Addr{netip.AddrFrom4([4]byte{10, 0, 0, i + 1})}})
	}
	var probe kubeletProbe
	for minute, row := range []struct {
		open byte
		want plan.PortState
	}{{2, plan.PortOpen}, {1, plan.PortUnknown}, {1, plan.PortUnknown}, {1, plan.PortClosed}, {2, plan.PortOpen}, {0, plan.PortClosed}} {
		connect := func(_ context.Context, to netip.AddrPort) error {
			if to.Addr().As4()[3] > row.open {
				return context.DeadlineExceeded
			}
			return nil
		}
		if got := probe.state(t.Context(), connect, in, time.Unix(int64(60*minute), 0)); got != row.want {
			t.Errorf("minute %d: got %d, want %d", minute, got, row.want)
		}
	}
}
