package controller

import (
	"fmt"
	"log/slog"

	"github.com/drover-lb/drover/api/directorstatus"
	"github.com/drover-lb/drover/api/spec"
)

// PortMarker sets the firewall marks by which IPVS recognises the packets of services with several ports.
type PortMarker interface {
	// Mark marks the packets of these services in f, and no others. It returns the interfaces on which it reverted a change by another
	// program.
	Mark(f *spec.File) (repaired []string, err error)
}

// portMarks keeps the marks of a file in place.
type portMarks struct {
	marker PortMarker // nil for none
	log    *slog.Logger
	err    error
}

// apply marks the packets of f. While the specification is unknown, the marks of a predecessor stay, like its table.
func (m *portMarks) apply(f *spec.File) {
	if m.marker == nil || f.Unknown {
		return
	}
	repaired, err := m.marker.Mark(f)
	if len(repaired) > 0 {
		m.log.Warn("the filter for ports was removed or displaced by another program; restored", "interfaces", repaired)
	}
	switch {
	case fmt.Sprint(err) == fmt.Sprint(m.err):
	case err != nil:
		m.log.Error("failed to mark services with several ports, or to close unused ports at the VIPs of sources", "error", err)
	default:
		m.log.Info("recovered: the filter for ports runs")
	}
	m.err = err
}

// problems returns the services of f whose packets may lack their mark, and one of those at whose addresses other ports may be open.
func (m *portMarks) problems(f *spec.File) (out []directorstatus.Problem) {
	if m.err == nil {
		return nil
	}
	services := f.Spec.Services
	for i := range services {
		if services[i].MultiPort() {
			out = append(out, directorstatus.Problem{Code: directorstatus.PortsUnmarked, Service: services[i].Name, Outage: true,
				Text: "its packets cannot be marked: " + m.err.Error(),
				Fix:  "correct that, or use one service for each port"})
		}
	}
	for i := range services {
		if f.FromSource(services[i].Addr) {
			return append(out, directorstatus.Problem{Code: directorstatus.PortsOpen, Service: services[i].Name,
				Text: "the director's own ports may be open at this and other VIPs of sources: " + m.err.Error(),
				Fix:  "run drover doctor, which checks the kernel's support for BPF filters"})
		}
	}
	return out
}
