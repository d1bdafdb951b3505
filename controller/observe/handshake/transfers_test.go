package handshake

import (
	"net/netip"
	"slices"
	"testing"
)

func TestProgressOfTransfers(t *testing.T) {
	for vip, header := range map[string][]byte{
		"0.0.0.100": {0: 0x45, 9: 6, 15: 2, 19: 100},
		"::64":      {0: 0x60, 6: 6, 23: 2, 39: 100},
	} {
		x := Transfers{vips: []netip.Addr{netip.MustParseAddr(vip)}, last: make(map[[2]netip.AddrPort]position)}
		for _, step := range []struct {
			name                  string
			sequence, ack, echoed byte
			want                  bool
		}{
			{"the first segment", 10, 10, 1, false},
			{"data without a reply", 20, 10, 1, false},
			{"the server retransmits", 20, 10, 2, false},
			{"a download", 20, 30, 2, true},
			{"an upload", 40, 30, 3, true},
		} {
			got := false
			tcp := []byte{7: step.sequence, 11: step.ack, 13: flagACK, 20: 1, 1, 8, 10, 31: step.echoed}
			x.add(slices.Concat(header, tcp), func(_, _ netip.Addr) { got = true })
			if got != step.want {
				t.Errorf("%s, %s: got %t", vip, step.name, got)
			}
		}
	}
}
