package siteview

import (
	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/observe/clientwatch"
	"github.com/drover-lb/drover/internal/problem"
)

// addClients adds what the directors have observed about the clients of a service and of its real servers.
func addClients(s *api.Service, svc *spec.Service, e *clientwatch.Evidence) {
	s.Echo = string(e.Paths[svc.VIP()])
	if c := e.Counts[s.Name]; c != nil {
		s.Handshakes = &c.Handshakes
		for i := range s.Servers {
			s.Servers[i].Handshakes = c.Servers[s.Servers[i].Name]
		}
	}
	for i := range e.Problems {
		p := &e.Problems[i]
		if p.Service != s.Name && (p.Service != "" || p.VIP != svc.VIP().String()) {
			continue
		}
		r := api.Reason{Source: api.SourceClients, Code: api.ReasonImpaired, Text: p.Text + ": " + p.Cause, Change: p.Fix, Since: &p.Since}
		if p.Severity == problem.Critical && (p.Total || p.Server != "") {
			r.Code = api.ReasonUnreachable
		}
		if p.Server == "" {
			s.Reasons = append(s.Reasons, r)
		}
		for j := range s.Servers {
			if d := &s.Servers[j]; d.Name == p.Server {
				d.Reasons = append(d.Reasons, r)
			}
		}
	}
}
