package echo

import (
	"net/netip"
	"testing"

	"github.com/drover-lb/drover/ipvs"
)

func TestVerificationAcrossTakeovers(t *testing.T) {
	for _, tt := range []struct {
		name     string
		from, to string // responders
		losses   int    // before the takeover
		want     State  // if no echo returns after it
	}{
		{"no takeover", "d1", "d1", 0, Lost},
		{"by another director", "d1", "d3", 0, Unverified},
		{"from this director", "", "d1", 0, Unverified},
		{"by this director", "d1", "", 0, Lost},
		{"by this director after a crash", "d1", "", 2 * maxLosses, Lost},
		{"long after the echo was lost", "d1", "", takeoverLosses, Unverified},
	} {
		t.Run(tt.name, func(t *testing.T) {
			x := track{Probe: Probe{Responder: tt.from}}
			lose := func(n int) {
				for range n {
					x.awaited = true
					x.settle(missing, 1, 2)
				}
			}
			x.settle(answered, 1, 2)
			lose(tt.losses)
			x.update(&Probe{Responder: tt.to})
			lose(maxLosses - 1)
			if got := x.result().State; got == Lost {
				t.Errorf("lost after %d echoes", maxLosses-1)
			}
			lose(1)
			if got := x.result().State; got != tt.want {
				t.Errorf("got %s, want %s", got, tt.want)
			}
		})
	}
}

// While a VIP moves, the gateway may send the echo of a standby back to that standby.
func TestEchoReturnedToStandby(t *testing.T) {
	for _, tt := range []struct {
		name      string
		responder string
		replies   []reply // the last one is repeated
		want      State
	}{
		{"the responder never answers", "d1", []reply{returned, missing}, Unverified},
		{"it has answered", "d1", []reply{answered, returned, missing}, Lost},
		{"the standby forwards the echo to it", "d1", []reply{answered, returned}, OK},
		{"this director serves the VIP", "", []reply{returned, missing}, Lost},
	} {
		t.Run(tt.name, func(t *testing.T) {
			x := track{Probe: Probe{Target: Target{Kind: ToVIP}, Responder: tt.responder}}
			for i := range len(tt.replies) + maxLosses {
				x.awaited = true
				x.settle(tt.replies[min(i, len(tt.replies)-1)], 1, 2)
			}
			if got := x.result().State; got != tt.want {
				t.Errorf("got %s, want %s", got, tt.want)
			}
		})
	}
}

// A server without the VIP forwards the packets of an echo back to the director.
func TestEchoForwardedByServer(t *testing.T) {
	const port, token = 61000, 1<<31 | 7
	for _, tt := range []struct {
		name string
		kind Kind
	}{{"a SYN and its reset", ToPort}, {"a segment without SYN", ToServer}} {
		t.Run(tt.name, func(t *testing.T) {
			x := track{Probe: Probe{Target: Target{Kind: tt.kind, VIP: netip.MustParseAddrPort("10.0.0.100:80"),
				Server: netip.MustParseAddr("10.0.0.99")}, Via: ipvs.Destination{Forward: ipvs.DirectRoute}}}
			for _, b := range x.packets(netip.MustParseAddr("10.0.0.5"), port, token) {
				if got, r := replyOf(b, port); got != token || r != returned {
					t.Errorf("got token %x and reply %d, want %x and %d", got, r, uint32(token), returned)
				}
			}
			for range maxLosses {
				x.awaited = true
				x.settle(returned, 1, 2)
			}
			if got := x.result().State; got != Unverified {
				t.Errorf("got %s, want %s", got, Unverified)
			}
		})
	}
}
