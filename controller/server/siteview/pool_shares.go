package siteview

import (
	"fmt"
	"slices"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/quoting"
)

// inPoolOf reports whether an agent is a member of one of the pools of a service.
func inPoolOf(a *gossip.Agent, svc *spec.Service) bool {
	return a.InPool(svc.Pool) || slices.ContainsFunc(svc.Shares, func(x spec.Share) bool { return a.InPool(x.Pool) })
}

// whyEmpty returns why the first pool of a service that should get clients has no members; "" if all have some.
func (v *view) whyEmpty(s *api.Service) string {
	for _, x := range s.Shares {
		if x.Configured > 0 && v.lacking[x.Pool] != "" {
			return v.lacking[x.Pool]
		}
	}
	return v.lacking[s.Pool]
}

// addShares sets the shares of a service, which must have the same real servers as full.
func addShares(s *api.Service, full *spec.Service) {
	if len(full.Shares) == 0 {
		return
	}
	weights := make([]uint32, len(s.Servers))
	for j := range s.Servers {
		if s.Servers[j].State == admin.In {
			weights[j] = s.Servers[j].Weight
		}
	}
	for i, percent := range health.ActualShares(full, weights) {
		s.Shares = append(s.Shares, api.Share{Pool: full.Shares[i].Pool, Configured: full.Shares[i].Percent, Actual: round3(percent)})
	}
}

// addAbsentShare sets the pool of a member that is not among the real servers of a service: the first of them with a share, if any.
func (a *agentView) addAbsentShare(svc *spec.Service, d *api.Server) {
	d.Backup = svc.Member(a.name).Backup
	for _, x := range svc.Shares {
		if !a.agent.InPool(x.Pool) {
			continue
		}
		d.Pool = x.Pool
		if x.Percent > 0 {
			return
		}
	}
	if d.Pool != "" && d.Drain == nil {
		d.Reasons = append(d.Reasons, zeroShare(svc, d))
	}
}

func zeroShare(svc *spec.Service, d *api.Server) api.Reason {
	r := api.Reason{Source: "specification", Code: api.ReasonReserve, Text: "is in pool " + d.Pool + ", whose share is 0",
		Change: fmt.Sprintf("drover service shift %s %s=PERCENT", quoting.Shell(svc.Name), d.Pool)}
	if d.Drain != nil && d.Drain.State == admin.Draining {
		r.Text += ", and " + d.Drain.Predicate()
	}
	return r
}

// whyInReserve returns the reason for a real server that only gets no clients because of its pool's share, or because it is a backup;
// otherwise nil.
func whyInReserve(svc *spec.Service, r *spec.RealServer, d *api.Server, verdict *health.Verdict) *api.Reason {
	ready := r.Weight > 0 && verdict.State != health.Down
	switch {
	case r.Drain.On:
	case r.ZeroShare:
		return new(zeroShare(svc, d))
	case r.Backup && ready && d.State != admin.In:
		return &api.Reason{Source: "specification", Code: api.ReasonReserve, Text: "is a backup server, and is not needed"}
	}
	return nil
}

// addBackupUse adds the reason for a service whose backup servers get its clients.
func addBackupUse(s *api.Service) {
	used := false
	for i := range s.Servers {
		if d := &s.Servers[i]; d.State == admin.In {
			if !d.Backup {
				return
			}
			used = true
		}
	}
	if used {
		s.Reasons = append(s.Reasons, api.Reason{Source: "check", Code: api.ReasonBackup, Change: "restore one of the other real servers",
			Text: "backup servers get the clients, because no other real server is available"})
	}
}

// isDrained reports whether a drain of a real server is worth listing. In a pool without a share, that ends with its connections.
func isDrained(d *api.Server) bool {
	return d.Drain != nil && (d.Drain.State != admin.Drained || !d.Has(api.ReasonReserve))
}
