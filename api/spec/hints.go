package spec

import (
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/drover-lb/drover/internal/conf"
	"github.com/drover-lb/drover/internal/conf/listdiff"
)

// splitServerPorts accepts real servers that are written as address:port, as in the pools of distributors. If port is also set, the
// address stays as it is, and is reported later.
func splitServerPorts(raw *rawFile) {
	visited := make(map[listdiff.ID[conf.At[rawServer]]]bool) // aliases share their list
	for i := range raw.Services.V {
		servers := raw.Services.V[i].V.RealServers.V
		if visited[listdiff.IDOf(servers)] {
			continue
		}
		visited[listdiff.IDOf(servers)] = true
		for j := range servers {
			s := &servers[j].V
			if !strings.Contains(s.Address.Text, ":") { // an error takes much longer
				continue
			}
			if ap, err := netip.ParseAddrPort(s.Address.Text); err == nil && !s.Port.Set {
				s.Address.Text = ap.Addr().String()
				s.Port = conf.Value{Text: strconv.Itoa(int(ap.Port())), Set: true, Pos: s.Address.Pos}
			}
		}
	}
}

// warnIgnoredWeights warns of services whose real servers have different weights, although the scheduler treats them equally.
func (rd *reader) warnIgnoredWeights(raw *rawFile) {
	for i := range rd.file.Spec.Services {
		s, written := &rd.file.Spec.Services[i], &raw.Services.V[i].V
		if s.Scheduler != "rr" && s.Scheduler != "lc" && s.Scheduler != "dh" {
			continue
		}
		first := slices.IndexFunc(s.RealServers, func(r RealServer) bool { return r.Weight > 0 })
		if first >= 0 && slices.ContainsFunc(s.RealServers,
			func(r RealServer) bool { return r.Weight > 0 && r.Weight != s.RealServers[first].Weight }) {
			rd.warn(written.Scheduler.Pos, label("services", i, written.Name),
				"the scheduler %s ignores the weights of real servers: use wrr or wlc", s.Scheduler)
		}
	}
}

// readServices reads the services, with the forms and hints for common mistakes.
func (rd *reader) readServices(raw *rawFile) {
	splitServerPorts(raw)
	rd.services(raw)
	rd.warnIgnoredWeights(raw)
}
