package apiserver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/netip"
	"slices"
	"time"

	"github.com/drover-lb/drover/arp"
	"github.com/drover-lb/drover/cmd/drover-director/internal/configcheck"
	"github.com/drover-lb/drover/cmd/drover-director/internal/sourcereport"
	"github.com/drover-lb/drover/cmd/internal/routes"
	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/controller/spec"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/gossip"
	"github.com/drover-lb/drover/internal/problem"
)

// serveSourceReport records a report of the program that writes a source.
func (s *Server) serveSourceReport(ctx context.Context, r *http.Request) (*admin.SourceFeedback, error) {
	name := r.PathValue("name")
	var report admin.SourceReport
	if _, err := s.sourceLog(ctx, r); err != nil {
		return nil, err
	}
	if err := routes.DecodeBody(r, &report); err != nil {
		return nil, err
	}
	f, _ := s.director.Specification.InForce()
	source := f.Spec.Source(name)
	var claims []arp.Claim
	for _, a := range report.Probe {
		if source == nil || !source.Contains(a) {
			return nil, admin.Refuse(http.StatusBadRequest, "probe: %s is not one of the addresses of source %s", a, name)
		}
		claims = append(claims, arp.Claim{Interface: f.Director.Interface, Addr: a})
	}
	s.sourceReports.Record(name, &report, time.Now())
	out := &admin.SourceFeedback{Agreed: s.sourceReports.Agreed(name, report.Settings, s.sourceSummaries()),
		Outages: make(map[string]admin.SourceOutage)}
	for _, c := range configcheck.Answered(ctx, claims) {
		out.InUse = append(out.InUse, c.Addr)
	}
	slices.SortFunc(out.InUse, netip.Addr.Compare)
	written, view := s.director.Specification.Written().Spec.Addresses(), s.health.View()
	for i := range f.Spec.Services {
		svc := &f.Spec.Services[i]
		if ownerOf(svc, f.Spec.Sources, written) != name {
			out.OtherServices = append(out.OtherServices, svc.Name)
		} else if outage := outageOf(svc, view[svc.Key]); outage.Code != "" {
			out.Outages[svc.Name] = outage
		}
	}
	if routes.Restricted(ctx) != nil { // that role cannot list other services
		out.OtherServices = nil
	}
	return out, nil
}

// outageOf returns why no real server is known to serve a service; the zero value if one does, or if the service has no checks.
func outageOf(svc *spec.Service, checked *health.Service) admin.SourceOutage {
	switch {
	case !svc.Checked():
		return admin.SourceOutage{}
	case checked == nil:
		return admin.SourceOutage{Code: admin.OutageChecking}
	}
	out := admin.SourceOutage{Code: admin.OutageIdle}
	for i := range svc.RealServers {
		r := &svc.RealServers[i]
		switch v := checked.Servers[r.DestKey]; {
		case r.InForce() == 0 || v.Idle():
		case v.State == health.Up:
			return admin.SourceOutage{}
		case v.State == health.Unknown:
			out = admin.SourceOutage{Code: admin.OutageChecking}
		case out.Code == admin.OutageIdle: // a server that is down has no failure once a probe has passed
			out = admin.SourceOutage{Code: admin.OutageFailing, Text: r.Name + ": " + cmp.Or(v.Failure(), "it is not up again yet")}
		}
	}
	return out
}

// sourceSummaries returns what the other directors announce about reports, with nil for those that announce nothing or are down.
func (s *Server) sourceSummaries() map[string]sourcereport.Summary {
	out := make(map[string]sourcereport.Summary)
	for _, name := range s.director.Directors() {
		out[name] = nil
	}
	maps.Insert(out, sourcereport.Record.Alive(s.director.Node, s.outsiders()...))
	for _, name := range append(s.director.Leaving(), s.director.Settings.Name) {
		delete(out, name)
	}
	return out
}

// shareSources announces which sources get reports here, and reports those whose programs have stopped or fail.
func (s *Server) shareSources(ctx context.Context) error {
	sources := s.director.Specification.Written().Spec.Sources
	schedules := make(map[string]sourcereport.Schedule)
	for i := range sources {
		l, _ := s.director.Specification.SourceLog(ctx, sources[i].Name) // empty if the source has just been removed
		head, _ := l.Head()
		schedules[sources[i].Name], _ = sourcereport.ParseSchedule(head.Content) // an earlier version may have accepted an invalid one
	}
	node := s.director.Node
	summary, problems := s.sourceReports.Evaluate(s.director.Settings.Name, schedules, s.sourceSummaries(), time.Now())
	if load := s.health.ProbeLoad(); load.Limit > 0 {
		problems = append(problems, problem.ProbeLimit.New(problem.Details{
			Text: fmt.Sprintf("the checks of sources need %d probes per second, and the limit is %d", load.Needed, load.Limit),
			Cause: fmt.Sprintf("%s checks idle real servers at %d times their interval, and the others at %d times", s.director.Settings.Name,
				load.IdleFactor, load.Factor),
			Fix: "use fewer real servers, such as with node_selector for Kubernetes"}))
	}
	return errors.Join(sourcereport.Record.Publish(node, summary), gossip.Report(node, "sources", problems...))
}
