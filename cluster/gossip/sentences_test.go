package gossip

import (
	"net/netip"
	"testing"
)

func TestIneligibilitySentence(t *testing.T) {
	for want, why := range map[string]Ineligibility{
		"d2 is in maintenance":                    {InMaintenance, "in other words"},
		"d2 is not eligible because eth0 is down": {HostFault, "eth0 is down"},
	} {
		if got := why.Sentence("d2"); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestAgentVIPProblem(t *testing.T) {
	for want, v := range map[string]AgentVIP{
		"web1 would answer ARP requests for 192.0.2.10 (proxy ARP is on)": {Phase: "answered", Reason: "proxy ARP is on"},
		"web1 cannot add 192.0.2.10 (permission denied)":                  {Phase: "failed", Reason: "permission denied"},
		"web1 does not have 192.0.2.10 yet":                               {Phase: "pending"},
	} {
		v.Address = netip.MustParseAddr("192.0.2.10")
		if got := v.Problem("web1"); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
