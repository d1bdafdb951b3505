package gossip_test

import (
	"encoding/json"
	"net/netip"
	"testing"

	"github.com/drover-lb/drover/cluster/gossip"
)

func TestCutSent(t *testing.T) {
	full, _ := json.Marshal(gossip.Heartbeat{Load: new(int64), Gossip: netip.MustParseAddrPort("192.0.2.1:1"), Sent: 7})
	for message, want := range map[string]int64{
		string(full):                7,
		`{"a":1,"sent":12}`:         12,
		`{"a":1,"sent":12,"b":3}`:   0,
		`{"a":{"b":1,"sent":12}}`:   0,
		`{"a":1,"sent":12`:          0,
		`{"a":1,"sent":"12"}`:       0,
		`{"a":1,"sent":1234e56789}`: 0,
		``:                          0,
	} {
		if text, sent := gossip.CutSent([]byte(message)); sent != want || (text != nil) != (want != 0) {
			t.Errorf("%s: got %q and %d, want %d", message, text, sent, want)
		}
	}
}
