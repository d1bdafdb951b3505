package health

import (
	"fmt"
	"testing"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/plan"
	"github.com/drover-lb/drover/ipvs"
)

func TestLastTerminatingPodKeepsItsWeight(t *testing.T) {
	for _, row := range []struct{ header, protocol, want string }{
		{kubeProxyHeader, "tcp", "[[1 2] [0 2] [0 2] [0 2] [1 0]]"},
		{kubeProxyHeader, "udp", "[[1 2] [2] [2] [2] [1]]"},
		{"X-Weight", "tcp", "[[1 2] [0 2] [0 0] [0 0] [1 0]]"},
	} {
		f, err := spec.ParseSpec("", fmt.Appendf(nil, `{vips: [], services: [{address: 192.0.2.1, port: 80, protocol: %s,
 checks: [{type: http, path: rip, port: 30000, weight_header: %s}], real_servers: [10.0.0.1, 10.0.0.2]}]}`, row.protocol, row.header))
		if err != nil {
			t.Fatal(err)
		}
		svc, results := &f.Spec.Services[0], &Service{Servers: make(map[ipvs.DestKey]Verdict)}
		table := Table{Spec: &f.Spec, View: View{svc.Key: results}, Have: new(plan.State)}
		var got [][]uint32
		for _, pods := range [][]uint32{{1, 2}, {0, 2}, {0, 0}, {0, 0}, {1, 0}} {
			for i, n := range pods {
				results.Servers[svc.RealServers[i].DestKey] = Verdict{State: Up, Weight: n, Portion: Portion{Given: true, Weight: n}}
			}
			table.Have = new(table.Wanted())
			var weights []uint32
			for _, d := range table.Have.Find(svc.Key).Servers {
				weights = append(weights, d.Weight)
			}
			got = append(got, weights)
		}
		if fmt.Sprint(got) != row.want {
			t.Errorf("%s, %s: got %v, want %s", row.header, row.protocol, got, row.want)
		}
	}
}
