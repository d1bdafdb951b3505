package apiserver

import (
	"cmp"
	"context"
	"net/http"
	"net/netip"
	"slices"
	"time"

	"github.com/drover-lb/drover/api/routes"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/api/spec/speckeys"
	"github.com/drover-lb/drover/arp"
	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/controller/server/configcheck"
	"github.com/drover-lb/drover/controller/server/siteview"
	"github.com/drover-lb/drover/internal/admin"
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
	s.Files.Sources.Record(name, &report, time.Now())
	out := &admin.SourceFeedback{Agreed: s.Files.Sources.Agreed(name, report.Settings, s.Files.SourceSummaries()),
		Outages: make(map[string]admin.SourceOutage), ClientLists: s.director.Supports(speckeys.Clients, false) == nil}
	for _, c := range configcheck.Answered(ctx, claims) {
		out.InUse = append(out.InUse, c.Addr)
	}
	slices.SortFunc(out.InUse, netip.Addr.Compare)
	written, view := s.director.Specification.Written().Spec.Addresses(), s.Health.View()
	for i := range f.Spec.Services {
		svc := &f.Spec.Services[i]
		if siteview.OwnerOf(svc, f.Spec.Sources, written) != name {
			out.OtherServices = append(out.OtherServices, svc.Name)
		} else if outage := s.outage(svc, view[svc.Key]); outage.Code != "" {
			out.Outages[svc.Name] = outage
		}
	}
	if routes.Restricted(ctx) != nil { // that role cannot list other services
		out.OtherServices = nil
	}
	return out, nil
}

// outage is like [outageOf], but also requires the service to be in the kernel.
func (s *Server) outage(svc *spec.Service, checked *health.Service) admin.SourceOutage {
	switch programmed, rejection := s.director.Controller.Programmed(svc.Key); {
	case rejection != nil:
		return admin.SourceOutage{Code: admin.OutageRejected, Text: rejection.Error()}
	case !programmed:
		return admin.SourceOutage{Code: admin.OutageChecking}
	}
	return outageOf(svc, checked)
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
