package director

import (
	"fmt"
	"net/netip"
	"testing"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/ipvs"
)

func TestListedHosts(t *testing.T) {
	f, err := spec.ParseSpec("test", []byte(`
vips: [192.0.2.10, 192.0.2.11]
services:
  - {address: 192.0.2.10, port: 80, real_servers: [10.0.0.1, {address: 10.0.0.2, drain: true}],
     checks: tcp, health: {sorry_server: local}}
  - {address: 192.0.2.11, port: 80, real_servers: [{address: 10.0.0.3, forwarding: tunnel}, {address: 10.0.0.4, forwarding: masquerade}],
     checks: tcp, health: {sorry_server: 10.0.0.5}}
  - {fwmark: 1, real_servers: [10.0.0.6]}
  - {address: 192.0.2.11, port: 81, pool: web}`))
	if err != nil {
		t.Fatal(err)
	}
	const want = "[{[10.0.0.1 10.0.0.2] [192.0.2.10] []} {[10.0.0.3] [192.0.2.11] [{192.0.2.11 ipip 0 }]} {[10.0.0.5] [192.0.2.11] []}]"
	if got := listedIn(&f.Spec, nil); fmt.Sprint(got.Groups) != want || got.Digest == "" || got.Incomplete {
		t.Errorf("got %v", got)
	}
	if got := listedIn(&spec.Spec{Services: f.Spec.Services[2:]}, nil); got.Digest != "" {
		t.Errorf("without listed hosts: %v", got)
	}
	large := &f.Spec.Services[0]
	for i := range 10000 {
		host := netip.AddrFrom4([4]byte{10, 1, byte(i >> 8), byte(i)})
		large.RealServers = append(large.RealServers, spec.RealServer{Destination: large.RealServers[0].Destination})
		large.RealServers[len(large.RealServers)-1].DestKey = ipvs.DestKey{Addr: host, Port: 80}
	}
	if got := listedIn(&f.Spec, nil); !got.Incomplete || len(got.Groups) != 2 || gossip.Size(got) > cluster.MaxValue {
		t.Errorf("with too many hosts: %d groups, %d bytes, incomplete %t", len(got.Groups), gossip.Size(got), got.Incomplete)
	}
}
