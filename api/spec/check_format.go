package spec

import (
	"fmt"
	"strings"

	"github.com/drover-lb/drover/internal/conf"
	"github.com/drover-lb/drover/internal/conf/checks"
	"github.com/drover-lb/drover/ipvs"
)

// checks writes the checks of a service and its reaction to their results.
func (w *writer) checks(s *Service) {
	if !s.Checked() {
		return
	}
	if len(s.Checks) > 0 {
		w.line(2, "checks:")
	}
	// Remnant of 0.10: its hash has the timing of checks even if the file omits it.
	style := checks.Style{TCP: s.Transport() == ipvs.TCP, OmitTiming: s.omitsTiming() && w.digest == nil}
	for i := range s.Checks {
		w.line(3, "- {%s}", s.Checks[i].fields(style))
	}
	var health []string
	// Remnant of 0.10: its hash omits on_fail if that has the default value.
	if f := s.Health.OnFail; f != "" && f != s.onFail() || s.Health.RemoveWritten && w.digest == nil {
		health = append(health, "on_fail: "+string(s.Health.OnFail))
	}
	rules := s.Reaction()
	h := &rules
	add := func(format string, args ...any) { health = append(health, fmt.Sprintf(format, args...)) }
	if h.SlowStart != 0 {
		add("slow_start: %s", conf.FormatDuration(h.SlowStart))
	}
	if h.FlapHold != DefaultFlapHold {
		add("flap_hold: %s", conf.FormatDuration(h.FlapHold))
	}
	if h.Eject {
		add("eject: true")
	}
	if h.Quorum != DefaultQuorum {
		add("quorum: %d", h.Quorum)
	}
	if h.Hysteresis != 0 {
		add("hysteresis: %d", h.Hysteresis)
	}
	if h.Sorry.Addr.IsLoopback() {
		add("sorry_server: %s", Local)
	} else if h.Sorry.Addr.IsValid() {
		d := RealServer{Name: h.Sorry.Addr.String(), Destination: h.Sorry}
		if d.Port != s.Port {
			d.Name = d.DestKey.String()
		}
		add("sorry_server: %s", appendServer(nil, &d, s.Port, w.defaultForward(s), s.defaultTunnel(), DrainPolicy{}))
	}
	if h.Panic != DefaultPanic || h.PanicWritten || h.Sorry.Addr.IsValid() {
		add("panic_threshold: %d", h.Panic)
	}
	if len(health) > 0 {
		w.line(2, "health: {%s}", strings.Join(health, ", "))
	}
}

// fields formats a check as the elements of a mapping on one line.
func (c *Check) fields(style checks.Style) string {
	out := []string{"type: " + string(c.Kind), "path: " + string(c.Path)}
	if c.Port != 0 {
		out = append(out, fmt.Sprintf("port: %d", c.Port))
	}
	if c.Bind.IsValid() {
		out = append(out, "bind: "+conf.FormatText(c.Bind.String()))
	}
	if c.Mark != 0 {
		out = append(out, fmt.Sprintf("mark: %d", c.Mark))
	}
	return strings.Join(c.AppendFields(out, style), ", ")
}
