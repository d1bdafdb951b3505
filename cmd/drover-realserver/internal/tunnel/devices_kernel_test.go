//go:build kernel

package tunnel

import (
	"net/netip"
	"path/filepath"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/tcfilter"
	"github.com/drover-lb/drover/realserver"
)

// Another program removes a device after a pass has listed the interfaces.
func TestDeviceRemovedDuringPass(t *testing.T) {
	vip := netip.MustParseAddr("10.0.0.100")
	tunnels := &realserver.Tunnels{MTU: 1500, List: []realserver.Tunnel{
		{Encapsulation: realserver.Encapsulation{Type: "ipip"}, VIP: vip, Directors: []netip.Addr{netip.MustParseAddr("10.0.0.5")}}}}
	d := New(filepath.Join(t.TempDir(), "ports"))
	if r := d.Apply(tunnels); len(r.Failed) > 0 {
		t.Fatal(r.Failed)
	}
	defer d.Apply(&realserver.Tunnels{})

	host, err := tcfilter.Open()
	if err != nil {
		t.Fatal(err)
	}
	defer host.Close()
	link, err := host.LinkByName(devicesOf(tunnels)[0].name())
	if err == nil {
		err = host.LinkDel(link)
	}
	if err != nil {
		t.Fatal(err)
	}
	p := &pass{Decapsulator: d, host: host, report: realserver.TunnelReport{Failed: make(map[netip.Addr]error)}}
	p.applyDevices(devicesOf(tunnels))
	if p.report.Failed[vip] == nil {
		t.Error("the VIP has no error, although its device is gone")
	}

	if r := d.Apply(tunnels); len(r.Failed) > 0 || len(r.Repairs) != 1 || !strings.Contains(r.Repairs[0], link.Attrs().Name) {
		t.Errorf("the next pass reported %+v, want the repair of %s", r, link.Attrs().Name)
	}
}
