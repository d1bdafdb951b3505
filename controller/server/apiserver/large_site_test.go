package apiserver_test

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/controller/kernel/kerneltest"
	"github.com/drover-lb/drover/controller/server/apiserver"
	"github.com/drover-lb/drover/controller/server/siteview"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/testutil/polltest"
)

// largeSite returns a specification with one service, whose real servers start at 10.1.0.1.
func largeSite(servers int) string {
	list, addr := make([]string, servers), netip.MustParseAddr("10.1.0.0")
	for i := range list {
		addr = addr.Next()
		list[i] = addr.String()
	}
	return "vips: [{address: 192.0.2.10, interface: eth0}]\nservices:\n" +
		"  - {name: web, address: 192.0.2.10, port: 80, real_servers: [" + strings.Join(list, ", ") + "]}\n"
}

// runLargeSite returns a standalone director, once it serves its VIP with all real servers.
func runLargeSite(t *testing.T, servers int) (*apiserver.Server, *kerneltest.Kernel) {
	t.Helper()
	k := kerneltest.New("lo", "eth0")
	d := apiserver.RunningOn(t, t.TempDir(), "director: {socket: \"\"}\n"+largeSite(servers), k)
	polltest.Until(t, "all real servers are in", func() bool {
		v, _ := d.View.Verdict(t.Context())
		return v.Counts == fmt.Sprintf("1 of 1 VIP served, 1 of 1 service in, %d of %[1]d real servers in", servers)
	})
	return d, k
}

func TestVerdictOfAPageFollowsEachChangeAtOnce(t *testing.T) {
	t.Parallel()
	d, _ := runLargeSite(t, 300)
	p := siteview.NewPoller(d.View)
	for _, end := range []bool{false, true} {
		if _, err := p.Services(t.Context(), func(*api.Service) {}); err != nil {
			t.Fatal(err)
		}
		before, _ := p.Verdict(t.Context())
		if _, err := d.Drain(t.Context(), admin.Drain{End: end, ServerDrain: admin.ServerDrain{Server: "10.1.0.7"}}); err != nil {
			t.Fatal(err)
		}
		var want *admin.Verdict
		polltest.Until(t, "the kernel has the change", func() bool {
			want, _ = d.View.Verdict(t.Context())
			return want.Counts != before.Counts
		})
		if got, _ := p.Verdict(t.Context()); got.Counts != want.Counts {
			t.Errorf("got %q, want %q", got.Counts, want.Counts)
		}
	}
}

// A standby omits its real servers without traffic, which must not make them look absent.
func TestListWithTheCountersOfAStandby(t *testing.T) {
	t.Parallel()
	active, standby, _ := startCluster(t, largeSite(3), "2s")
	for _, d := range []*apiserver.Server{active, standby} {
		polltest.Until(t, "all real servers serve", func() bool {
			list, err := d.View.Services(t.Context())
			complete := err == nil && len(list.Counted) == 2
			return complete && len(list.Services) == 1 && list.Services[0].Count(api.Serving) == 3
		})
	}
}
