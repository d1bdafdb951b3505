package doctor

import (
	"slices"
	"testing"

	"github.com/drover-lb/drover/api/agentconf"
	"github.com/drover-lb/drover/internal/conf/distconf"
)

// The firewall must admit the cluster port of every daemon of a host, not only the director's.
func TestClusterPortOfEachDaemon(t *testing.T) {
	f := goodDirector()
	const join = "key_file: /etc/drover/cluster.key, join: [10.0.0.5, 10.0.0.6]}"
	f.RealServer = must(agentconf.Parse("realserver.yaml", []byte(`{pool: web, cluster: {name: web5, address: "10.0.0.5:7947", `+join+"}")))
	f.Distributor = must(distconf.Parse("distributor.yaml", []byte(`cluster: {name: l5, address: "10.0.0.5:7948", `+join)))
	f.Firewall = parseIPTables("*filter\n:INPUT ACCEPT [0:0]\n-A INPUT -p tcp -m tcp --dport 7947:7948 -j DROP\n", false)
	var got []string
	for _, x := range droppedConnections(f) {
		got = append(got, x.Command)
	}
	want := []string{
		"iptables -t filter -I INPUT -p tcp -s 10.0.0.6 -d 10.0.0.5 --dport 7947 -j ACCEPT",
		"iptables -t filter -I INPUT -p tcp -s 10.0.0.6 -d 10.0.0.5 --dport 7948 -j ACCEPT",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
