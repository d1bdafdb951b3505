package anycast

import (
	"fmt"
	"net/netip"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/controller/director/internal/crosscheck"
	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/internal/problem"
)

// evidence shows which real servers only other directors reach.
type evidence struct {
	checks []crosscheck.Finding
	// echoes describes servers that only answer the echoes of others; "" if there are none. It is slower, but needs no checks.
	echoes string
}

// unreachedServers describes, by VIP, a real server that takes clients although its checks only pass on other directors.
func unreachedServers(findings []crosscheck.Finding, view health.View, self string) map[netip.Addr]string {
	out := make(map[netip.Addr]string)
	for _, f := range findings {
		svc, results, unreached := f.Service, view[f.Service.Key], setOf(f.Unreached)
		for j := 0; results != nil && j < len(svc.RealServers); j++ {
			server := &svc.RealServers[j]
			if v := results.Servers[server.DestKey]; unreached[server.DestKey] && takesClients(svc, server, &v) {
				out[svc.VIP()] = fmt.Sprintf("the checks of real server %s in service %s fail on %s, but pass on another director",
					server.Name, svc.Name, self)
				break
			}
		}
	}
	return out
}

// lostEchoes returns the report of another director that this one cannot forward to real servers of an anycast VIP; "" if there is none.
func lostEchoes(n *cluster.Node) string {
	for _, problems := range gossip.ProblemsRecord(gossip.ClientsTopic).Alive(n, n.Name()) {
		for i := range problems {
			if p := &problems[i]; p.Code == problem.AnycastPath.Code && p.Subject == n.Name() {
				return p.Text
			}
		}
	}
	return ""
}
