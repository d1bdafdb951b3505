package pod

import (
	"net/netip"
	"os/exec"
	"strings"
	"testing"
)

func TestFramesOnABridgeAreNotTracked(t *testing.T) {
	if _, err := exec.LookPath("nft"); err != nil {
		t.Skip("needs nft")
	}
	n, sh := newNode(t)
	if err := n.reconcile(); err != nil || sh("nft list ruleset") != "" {
		t.Fatalf("without a bridge: %v: %s", err, sh("nft list ruleset"))
	}
	sh("ip link del eth0; ip link add br0 up type bridge; ip address add 10.0.0.11/24 dev br0")
	bridged, err := newNetwork(t.Context(), []netip.Addr{netip.MustParseAddr("10.0.0.253")})
	if err != nil {
		t.Fatal(err)
	}
	const rule = "ether daddr 02:44:0a:00:00:fd notrack"
	if got := sh("nft list ruleset"); !strings.Contains(got, rule) {
		t.Errorf("before the director starts: %s", got)
	}
	for _, fault := range []string{"true", "nft flush ruleset", "nft flush table bridge " + vethName(bridged.own)} {
		sh(fault)
		if err := bridged.reconcile(); err != nil || strings.Count(sh("nft list ruleset"), rule) != 1 {
			t.Errorf("after %s: %v: %s", fault, err, sh("nft list ruleset"))
		}
	}
	bridged.close()
	if got := sh("nft list ruleset"); got != "" {
		t.Errorf("after the director has left: %s", got)
	}
	if err := removeBridgeRule("absent"); err == nil {
		t.Error("the error of the kernel is lost")
	}
}
