package clientwatch

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/api/spec/timelimit"
	"github.com/drover-lb/drover/controller/observe/handshake"
	"github.com/drover-lb/drover/internal/problem"
	"github.com/drover-lb/drover/ipvs"
)

// saturation has the real servers that IPVS skips because of upper_threshold, with the number of connections that they have ever got.
// The kernel does not export that state.
type saturation map[ipvs.Key]map[ipvs.DestKey]uint64

// isLimited reports whether a real server of a service has an upper_threshold.
func isLimited(svc *spec.Service) bool {
	return slices.ContainsFunc(svc.RealServers, func(d spec.RealServer) bool { return d.Upper > 0 })
}

// readThresholds updates the problems of services that refuse clients, as often as the size of the table allows.
func (m *Monitor) readThresholds(ctx context.Context, s *site, now time.Time) {
	if len(s.index.limited) == 0 || len(s.held) == 0 {
		m.saturated, m.refusing = nil, nil
		return
	}
	if now.Sub(m.tableReads.at) < time.Duration(m.tableReads.listed)*idlePause {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, handshake.Interval+timelimit.ForSpec(s.index.spec))
	defer cancel()
	m.tableReads = lastRead{now, s.index.servers}
	if table, err := m.o.Table(ctx); err == nil { // the controller reports errors
		m.saturated, m.refusing = m.saturated.update(s, table)
	}
}

// update returns the next state, and a problem for each service whose real servers are all saturated.
func (old saturation) update(s *site, table []ipvs.ServiceEntry) (next saturation, problems []problem.Problem) {
	next = make(saturation)
	for i := range table {
		svc := s.index.limited[table[i].Key]
		if svc == nil || svc.VIP().IsValid() && !s.held[svc.VIP()] {
			continue
		}
		next[svc.Key] = make(map[ipvs.DestKey]uint64)
		serving := servingOf(svc, s.view)
		var names []string
		for _, d := range table[i].Destinations {
			n := uint64(d.Counts.Active) + uint64(d.Counts.Inactive)
			total, was := old[svc.Key][d.DestKey]
			remains := was && total == d.Stats.Connections && 4*n >= cmp.Or(4*uint64(d.Lower), 3*uint64(d.Upper))
			if serving[d.DestKey] != nil && d.Upper > 0 && (n >= uint64(d.Upper) || remains) {
				next[svc.Key][d.DestKey], names = d.Stats.Connections, append(names, serving[d.DestKey].Name)
			}
		}
		if len(names) > 0 && len(names) == len(serving) {
			slices.Sort(names)
			problems = append(problems, problem.ClientsRefused.New(problem.Details{
				Service: svc.Name, Text: "service " + svc.Name + " refuses new clients", Fix: fixThreshold,
				Cause: "all of its real servers have reached their upper_threshold: " + joinNames(names)}))
		}
	}
	return next, problems
}

const fixThreshold = "add real servers, or raise upper_threshold, which also counts recently closed connections"
