package gossip

import (
	"net/netip"
	"testing"
)

func TestIneligibilitySentence(t *testing.T) {
	coded := func(code Code, text string) map[string]Ineligibility {
		return map[string]Ineligibility{"g": {code, text}}
	}
	for _, tc := range []struct {
		ineligible  map[string]Ineligibility
		unfit, want string
	}{
		{coded(InMaintenance, "in other words"), "ignored", "d2 is in maintenance"},
		{coded(HostFault, "eth0 is down"), "ignored", "d2 is not eligible because eth0 is down"},
		{nil, "not eligible: maintenance", "d2 is in maintenance"}, // from a release without codes
		{nil, "not eligible: eth0 is down", "d2 is not eligible because eth0 is down"},
	} {
		if got := IneligibilityOf(tc.ineligible, map[string]string{"g": tc.unfit}, "g").Sentence("d2"); got != tc.want {
			t.Errorf("got %q, want %q", got, tc.want)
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
