package clientwatch

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster/echo"
	"github.com/drover-lb/drover/internal/phrase"
	"github.com/drover-lb/drover/ipvs"
)

const (
	// ejectFor is how long a server stays out before it is tried again. flap_hold adds to that if it fails repeatedly.
	ejectFor = 30 * time.Second
	// maxEjectFor applies instead while the echo of its agent is lost.
	maxEjectFor = 5 * time.Minute
)

// ejection is a real server that is out because of its clients' failures.
type ejection struct {
	since    time.Time
	reason   string
	echoLost bool // at any time since
}

// ejections has the ejected real servers by service.
type ejections map[ipvs.Key]map[ipvs.DestKey]ejection

// update ends the ejections that are over or no longer affordable, and ejects convicted servers of services that allow it.
func (all ejections) update(s *site, convicted map[*endpoint][]conviction, now time.Time) {
	for key := range all {
		i := slices.IndexFunc(s.index.spec.Services, func(svc spec.Service) bool { return svc.Key == key })
		if i >= 0 {
			release(all[key], s, &s.index.spec.Services[i], now)
		}
		if i < 0 || len(all[key]) == 0 {
			delete(all, key)
		}
	}
	for e, list := range convicted {
		svc := e.service
		for _, c := range list {
			out := maps.Clone(all[svc.Key])
			if _, already := out[c.server]; already || !svc.Health.Eject {
				continue
			}
			if out == nil {
				out = make(map[ipvs.DestKey]ejection)
			}
			out[c.server] = ejection{since: now, reason: fmt.Sprintf("it is ejected, because its last %s %s",
				phrase.Plural(len(c.voters), "client"), symptom(c.stage))}
			if affordable(svc, e.serving, out) {
				all[svc.Key] = out
			}
		}
	}
}

func release(out map[ipvs.DestKey]ejection, s *site, svc *spec.Service, now time.Time) {
	if !svc.Health.Eject || !s.held[svc.VIP()] || !affordable(svc, servingOf(svc, s.view), out) {
		clear(out)
	}
	for k, x := range out {
		r := s.agentResult(k.Addr, svc.VIP())
		lost, limit := r != nil && r.State == echo.Lost, ejectFor
		if lost {
			limit = maxEjectFor
		}
		if now.Sub(x.since) >= limit || x.echoLost && !lost {
			delete(out, k)
			continue
		}
		x.echoLost = lost
		out[k] = x
	}
}

// affordable reports whether a service can do without some servers: a third of them or one, as long as the rest satisfies min_servers and
// the quorum.
func affordable(svc *spec.Service, serving map[ipvs.DestKey]*spec.RealServer, out map[ipvs.DestKey]ejection) bool {
	var left int
	var weight uint64
	for k, d := range serving {
		if _, ejected := out[k]; !ejected {
			left++
			weight += uint64(d.Weight)
		}
	}
	return len(out) <= max(1, (left+len(out))/3) && left >= max(1, svc.MinServers) && weight >= uint64(svc.Health.Quorum)
}

func (all ejections) reasons() map[ipvs.Key]map[ipvs.DestKey]string {
	out := make(map[ipvs.Key]map[ipvs.DestKey]string, len(all))
	for key, servers := range all {
		out[key] = make(map[ipvs.DestKey]string, len(servers))
		for k, x := range servers {
			out[key][k] = x.reason
		}
	}
	return out
}
