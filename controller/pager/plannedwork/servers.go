package plannedwork

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/drover-lb/drover/api"
)

// Server is a real server that does not serve in some services.
type Server struct {
	Node     string // the name of its agent; otherwise its own
	Address  netip.Addr
	Services []string
	Drained  bool // by an operator or its agent, or by weight 0
	ByAgent  bool // its agent has requested a drain
	Member   bool // it has joined a pool, and is not listed
	// Undo has what would end its drain, by service.
	Undo map[string]string
}

// Servers has the real servers that do not serve, by name.
type Servers map[string]*Server

// Add records those of a service.
func (s Servers) Add(svc *api.Service) {
	for i := range svc.Servers {
		d := &svc.Servers[i]
		condition := api.ConditionOf(d)
		if condition == api.Serving || condition == api.Idle {
			continue
		}
		x := s[d.Name]
		if x == nil {
			at, _ := netip.ParseAddrPort(d.Server) // the zero address matches no node
			x = &Server{Node: cmp.Or(d.Node, d.Name), Address: at.Addr(), Drained: true}
			s[d.Name] = x
		}
		x.Services = append(x.Services, svc.Name)
		x.Drained = x.Drained && condition == api.Withdrawn && !d.HasLeft()
		byOperator := slices.ContainsFunc(d.Reasons, func(r api.Reason) bool { return r.Source == "specification" })
		if d.Drain != nil && !byOperator {
			x.ByAgent = true
		}
		x.Member = x.Member || !d.Listed
		if condition == api.Withdrawn {
			x.addUndo(svc.Name, d)
		}
	}
}

func (s *Server) addUndo(service string, d *api.Server) {
	i := slices.IndexFunc(d.Reasons, func(r api.Reason) bool { return r.Source == "specification" || r.Source == "agent" })
	if i < 0 {
		return
	}
	if s.Undo == nil {
		s.Undo = make(map[string]string)
	}
	s.Undo[service] = d.Reasons[i].Change
}

// End is called after the last service.
func (Servers) End([]string) {}

// Get returns a real server. Of one that is only in the pools of distributors, it knows the name.
func (s Servers) Get(name string) *Server { return cmp.Or(s[name], &Server{Node: name}) }
