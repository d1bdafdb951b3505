package anycast

import (
	"fmt"
	"iter"
	"maps"
	"net/netip"
	"time"

	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/controller/spec"
	"github.com/drover-lb/drover/ipvs"
)

// checks are the shared verdicts on real servers, and the results of this director's own probes. [health.Engine] implements it.
type checks interface {
	View() health.View
	LastChecksOf(ipvs.Key, func(netip.Addr) bool) iter.Seq2[ipvs.DestKey, health.LastCheck]
}

type serverKey struct {
	service ipvs.Key
	server  ipvs.DestKey
}

// doubts has the time since which this director's probes of a real server fail, although the active director's pass.
type doubts map[serverKey]time.Time

// update describes, by VIP, a real server that has failed here for so long that the active director would have noticed a fault of the
// server itself.
func (d doubts) update(s *spec.Spec, c checks, self string) map[netip.Addr]string {
	before, view, out := maps.Clone(d), c.View(), make(map[netip.Addr]string)
	clear(d)
	for i := range s.Services {
		svc := &s.Services[i]
		results := view[svc.Key]
		if !svc.Everywhere || results == nil {
			continue
		}
		own := maps.Collect(c.LastChecksOf(svc.Key, nil))
		for j := range svc.RealServers {
			server := &svc.RealServers[j]
			k, v, last := serverKey{svc.Key, server.DestKey}, results.Servers[server.DestKey], own[server.DestKey]
			// A failure from before the server's return says nothing about this director.
			if last.Error == "" || last.Cause == health.CauseOtherRole || v.State != health.Up || last.When.Before(v.Since) ||
				!takesClients(svc, server, &v) {
				continue
			}
			d[k] = last.When
			if since, known := before[k]; known {
				d[k] = since
			}
			if last.When.Sub(d[k]) > detectionTime(svc) {
				out[svc.VIP()] = fmt.Sprintf("the checks of real server %s in service %s fail on %s, but pass on another director",
					server.Name, svc.Name, self)
			}
		}
	}
	return out
}

// detectionTime returns how long the active director needs to find a real server down, and to announce that.
func detectionTime(svc *spec.Service) (longest time.Duration) {
	for i := range svc.Checks {
		c := &svc.Checks[i]
		longest = max(longest, c.Interval+time.Duration(c.Fall)*max(c.Fast, c.Timeout))
	}
	return longest + EvaluateInterval
}
