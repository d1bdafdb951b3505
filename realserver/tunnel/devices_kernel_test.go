//go:build kernel

package tunnel

import (
	"errors"
	"net/netip"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/drover-lb/drover/api/agentconf"
	"github.com/drover-lb/drover/internal/host/tcfilter"
	"github.com/drover-lb/drover/realserver"
)

// Another program removes a device after a pass has listed the interfaces.
func TestDeviceRemovedDuringPass(t *testing.T) {
	vip := netip.MustParseAddr("10.0.0.100")
	tunnels := &agentconf.Tunnels{MTU: 1500, List: []agentconf.Tunnel{
		{Encapsulation: agentconf.Encapsulation{Type: "ipip"}, VIP: vip, Directors: []netip.Addr{netip.MustParseAddr("10.0.0.5")}}}}
	d := New(filepath.Join(t.TempDir(), "ports"))
	if r := d.Apply(tunnels); len(r.Failed) > 0 {
		t.Fatal(r.Failed)
	}
	defer d.Apply(&agentconf.Tunnels{})
	if got := Sources(); len(got) != 1 || got[0] != tunnels.List[0].Directors[0] {
		t.Errorf("the sources for a successor are %v", got)
	}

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

// A pass that cannot even list the interfaces changes the state of no VIP.
func TestPassWithoutFileDescriptors(t *testing.T) {
	working, broken := netip.MustParseAddr("10.0.0.100"), netip.MustParseAddr("10.0.0.101")
	ipip := agentconf.Encapsulation{Type: "ipip"}
	tunnels := &agentconf.Tunnels{MTU: 1500, List: []agentconf.Tunnel{
		{Encapsulation: ipip, VIP: working, Directors: []netip.Addr{netip.MustParseAddr("10.0.0.5")}}, {Encapsulation: ipip, VIP: broken}}}
	d := New(filepath.Join(t.TempDir(), "ports"))
	before := d.Apply(tunnels)
	defer d.Apply(&agentconf.Tunnels{})

	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		t.Fatal(err)
	}
	err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Max: limit.Max})
	after := d.Apply(tunnels)
	if err := errors.Join(err, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit)); err != nil {
		t.Fatal(err)
	}
	if !errors.Is(after.Err, syscall.EMFILE) {
		t.Fatalf("the pass reported %v, want EMFILE", after.Err)
	}
	for _, r := range []realserver.TunnelReport{before, after} {
		if r.Failed[working] != nil || r.Failed[broken] == nil {
			t.Errorf("the failed VIPs are %v, want only %s", r.Failed, broken)
		}
	}
}
