package director

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/drover-lb/drover/controller/kernel"
	"github.com/drover-lb/drover/internal/problem"
)

// Every director reports a VIP that one of them cannot give up, whichever is active.
func TestStaticVIPIsReported(t *testing.T) {
	simulate(t, func(w *world) {
		w.allowSplitBrain()
		w.found(firstVoters, "", "default")
		w.shutDown("d1")
		foreign := netip.PrefixFrom(simVIP, 25) // another prefix length prevents the adoption
		w.host("d1").kernel.HandSetAddress("eth0", foreign, kernel.Forever)
		w.boot("d1")
		reports := func(name string) bool {
			return slices.ContainsFunc(w.director(name).problems(), func(p problem.Problem) bool {
				return p.Is(problem.VIPStatic) && p.Node == "d1" && p.VIP == simVIP.String()
			})
		}
		for _, active := range []string{"d1", "d2"} {
			w.until(recovery, active+" is active", func() bool { return w.promote(active, "") == nil })
			w.until(recovery, "both report it", func() bool { return reports("d1") && reports("d2") })
		}
		w.powerOff("d1")
		w.boot("d1")
		w.until(recovery, "the report ends with the address", func() bool { return !reports("d1") && !reports("d2") })
	})
}
