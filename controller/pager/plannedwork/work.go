package plannedwork

import (
	"slices"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/problem"
)

// Work is the planned work at a site at one time.
type Work struct {
	Stops   *Stops
	Cluster *api.Cluster
	Servers Servers
	Now     time.Time
}

// Explains reports whether planned work causes a problem. It never explains an outage.
func (w *Work) Explains(p *problem.Problem) bool {
	switch {
	case p.Severity != problem.Degraded:
		return false
	case p.Is(problem.Handover) && !w.isRival(p.Node): // if it does not end, it turns into another problem
		return true
	case p.Is(problem.NoRedundancy):
		return w.explainsShortage(p)
	case p.Is(problem.QuorumAtRisk, problem.FailoverAtRisk, problem.NoActive):
		return w.explainsElection(p)
	case p.Is(problem.ServerDown, problem.PoolImpaired, problem.PortClosed, problem.ReturnPath):
		return p.Server != "" && w.excuses(w.Servers.Get(p.Server))
	case p.Is(problem.StandbyUnavailable, problem.Routing):
		return w.Stops.ExcusesNode(p.Node, w.Now) || w.inMaintenance(p.Node)
	case p.Is(problem.Handover, problem.DistributorDown, problem.RouterDown, problem.TrackerFails):
		return w.Stops.ExcusesNode(p.Node, w.Now)
	}
	return false
}

func (w *Work) excuses(s *Server) bool {
	if s.ByAgent && w.Stops.HasLostAgent(s.Node, s.Address, w.Now) {
		return false
	}
	return s.Drained || w.Stops.ExcusesServer(s.Node, s.Address, w.Now)
}

// explainsShortage reports whether all real servers that a service or pool lacks are out on purpose.
func (w *Work) explainsShortage(p *problem.Problem) bool {
	some := p.Subject == problem.ByDrain
	for _, s := range w.Servers {
		if !slices.Contains(s.Services, p.Service) {
			continue
		}
		if !w.excuses(s) {
			return false
		}
		some = true
	}
	return some
}

// explainsElection reports whether a voter is stopped on purpose, and no other one is missing.
func (w *Work) explainsElection(p *problem.Problem) (some bool) {
	for i := range w.Cluster.Members {
		switch m := &w.Cluster.Members[i]; {
		case !m.Voter:
		case w.Stops.ExcusesNode(m.Name, w.Now):
			some = true
		case m.State != cluster.Alive.String():
			return false
		case p.Is(problem.FailoverAtRisk) && w.inMaintenance(m.Name):
			some = true
		}
	}
	return some
}

// isRival reports whether a director still claims a group that another one has taken.
func (w *Work) isRival(director string) bool {
	return slices.ContainsFunc(w.Cluster.Groups, func(g api.Group) bool {
		return slices.ContainsFunc(g.Rivals, func(r api.Rival) bool { return r.Name == director })
	})
}

func (w *Work) inMaintenance(director string) bool {
	if director == w.Cluster.Node {
		return w.Cluster.Maintenance
	}
	i := slices.IndexFunc(w.Cluster.Members, func(m api.Member) bool { return m.Name == director })
	return i >= 0 && slices.ContainsFunc(w.Cluster.Groups, func(g api.Group) bool {
		return w.Cluster.Members[i].Ineligibility(g.Name).Code == gossip.InMaintenance
	})
}
