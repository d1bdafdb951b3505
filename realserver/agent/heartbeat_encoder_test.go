package agent

import (
	"encoding/json"
	"net/netip"
	"reflect"
	"strings"
	"testing"

	"github.com/drover-lb/drover/cluster/gossip"
)

func TestEncodedHeartbeatsFollowChanges(t *testing.T) {
	var e heartbeatEncoder
	sent, large := int64(0), map[string]string{"a": strings.Repeat("x", maxHeartbeat)}
	small := map[string]string{"a": "b"}
	for _, b := range []gossip.Heartbeat{{}, {Load: new(int64(1))}, {Load: new(int64(2))}, {Down: small}, {Down: large}, {}} {
		for range 2 {
			sent++
			b.Address, b.Sent = netip.MustParseAddr("192.0.2.1"), sent
			want := b
			if len(b.Down["a"]) == maxHeartbeat {
				want.Down, want.DownInRecord = nil, true
			}
			var got gossip.Heartbeat
			message, _ := e.encode(b)
			if err := json.Unmarshal(message, &got); err != nil || !reflect.DeepEqual(got, want) {
				t.Errorf("got %s, want %+v: %v", message, want, err)
			}
		}
	}
}
