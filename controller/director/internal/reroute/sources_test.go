package reroute

import (
	"fmt"
	"net"
	"testing"
)

func TestLimitAppliesToEachFamily(t *testing.T) {
	sources := []net.IP{net.ParseIP("2001:db8::5"), net.ParseIP("2001:db8::5"), net.ParseIP("fe80::1"), nil}
	for i := range MaxTunnelSources + 1 {
		sources = append(sources, net.IPv4(10, 0, 0, byte(1+i)))
	}
	kept, omitted := limitSources(sources, nil)
	if len(kept) != MaxTunnelSources+1 || fmt.Sprint(kept[MaxTunnelSources:], omitted) != "[2001:db8::5] [10.0.0.17]" {
		t.Errorf("kept %v, omitted %v", kept, omitted)
	}
}
