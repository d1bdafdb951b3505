//go:build kernel

package listening

import (
	"net"
	"net/netip"
	"os/exec"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/testutil/tooltest"
	"github.com/drover-lb/drover/ipvs/ipvstest"
)

func TestTranslatedConnection(t *testing.T) {
	tooltest.Path(t, "iptables-legacy")
	ipvstest.NewNamespace(t)
	l, err := net.Listen("tcp", "10.0.0.1:8080")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	rule := exec.Command("iptables-legacy", "-t", "nat", "-A", "OUTPUT", "-p", "tcp", "--dport", "80", "-j", "DNAT", "--to", "10.0.0.1:8080")
	if out, err := rule.CombinedOutput(); err != nil {
		t.Skipf("this kernel has no NAT for iptables: %v: %s", err, out)
	}
	vip := netip.MustParseAddrPort("192.0.2.10:80")
	c, err := net.Dial("tcp", vip.String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	var got []Translated
	err = EachTranslation([]netip.Addr{vip.Addr()}, func(x Translated) { got = append(got, x) })
	if err != nil || len(got) != 1 {
		t.Fatalf("got %+v, %v", got, err)
	}
	if x := got[0]; x.State != Established || x.Local != vip || x.Client.String() != c.LocalAddr().String() || x.Heard > time.Minute {
		t.Errorf("got %s, last seen %s ago", &x.Connection, x.Heard)
	}
}
