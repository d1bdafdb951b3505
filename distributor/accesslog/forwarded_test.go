package accesslog

import (
	"encoding/json"
	"net/netip"
	"testing"
)

func TestJSONHasTheReportedClient(t *testing.T) {
	const proxy = "10.0.0.1:4000"
	for reported, want := range map[string]string{"192.0.2.1": "192.0.2.1", `fe80::1%"`: "fe80::1", "10.0.0.1": "", "unknown": ""} {
		r := Request{Client: netip.MustParseAddrPort(proxy)}
		r.Address, _ = netip.ParseAddr(reported)
		line := append(r.Append(nil), '}')
		var got map[string]string
		if err := json.Unmarshal(line, &got); err != nil || got["forwarded_for"] != want || got["client"] != proxy {
			t.Errorf("%s: got %s, %v", reported, line, err)
		}
	}
}
