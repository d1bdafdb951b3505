package spec

import (
	"fmt"
	"slices"
	"strconv"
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
	timing := !s.omitsTiming() || w.digest != nil // directors of earlier releases must calculate the same hash
	for i := range s.Checks {
		w.line(3, "- {%s}", s.Checks[i].fields(s.Transport() == ipvs.TCP, timing))
	}
	var health []string
	// The hash omits a written default, so that directors of earlier releases calculate the same one.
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
		add("sorry_server: %s", appendServer(nil, &d, s.Port, s.defaultForward(), s.defaultTunnel(), DrainPolicy{}))
	}
	if h.Panic != DefaultPanic || h.PanicWritten || h.Sorry.Addr.IsValid() {
		add("panic_threshold: %d", h.Panic)
	}
	if len(health) > 0 {
		w.line(2, "health: {%s}", strings.Join(health, ", "))
	}
}

// fields formats a check as the elements of a mapping on one line. It omits only values that equal a default. tcp is set for
// the checks of a TCP service. timing includes interval, fast_interval and fall.
func (c *Check) fields(tcp, timing bool) string {
	out := []string{"type: " + string(c.Kind), "path: " + string(c.Path)}
	add := func(key, format string, args ...any) { out = append(out, key+": "+fmt.Sprintf(format, args...)) }
	text := func(key, value, def string) {
		if value != def {
			add(key, "%s", conf.FormatText(value))
		}
	}
	if c.Port != 0 {
		add("port", "%d", c.Port)
	}
	if c.Bind.IsValid() {
		add("bind", "%s", conf.FormatText(c.Bind.String()))
	}
	if c.Mark != 0 {
		add("mark", "%d", c.Mark)
	}
	out = append(out, c.times(timing)...)
	text("selects_role", strconv.FormatBool(c.SelectsRole), "false")
	switch c.Kind {
	case CheckHTTP, CheckHTTPS:
		h := &c.HTTP
		text("method", h.Method, "GET")
		text("uri", h.URI, "/")
		text("host", h.Host, "")
		if h.Headers != "" {
			var lines []string
			for l := range strings.SplitSeq(h.Headers, "\n") {
				lines = append(lines, conf.FormatText(l))
			}
			add("headers", "[%s]", strings.Join(lines, ", "))
		}
		if h.Status != DefaultStatus {
			add("status", "[%s]", strings.ReplaceAll(h.Status, ",", ", "))
		}
		text("body", h.Body, "")
		text("weight_header", h.WeightHeader, "")
	case CheckGRPC, CheckGRPCS:
		text("service", c.Service, "")
	case CheckDNS:
		text("name", c.Name, DefaultDNSName)
		text("record", c.Record, DefaultDNSRecord)
		names := map[bool]string{true: "tcp", false: "udp"}
		text("protocol", names[c.OverTCP], names[tcp])
	case CheckUDP:
		text("send", c.Send, "")
		text("expect", c.Expect, "")
		text("require_reply", strconv.FormatBool(!c.ReplyOptional), "true")
	case CheckSMTP:
		text("helo", c.Helo, DefaultHelo)
	case CheckScript:
		var words []string
		for w := range strings.SplitSeq(c.Script.Command, "\n") {
			words = append(words, conf.FormatText(w))
		}
		add("command", "[%s]", strings.Join(words, ", "))
		text("user", c.Script.User, DefaultScriptUser)
		if c.Script.Dynamic {
			add("min_weight", "%d", c.Script.Min)
			add("max_weight", "%d", c.Script.Max)
		}
	case CheckTCP, CheckTLS, CheckICMP:
	}
	if c.Steps != "" {
		add("steps", "%s", c.Steps)
	}
	if slices.Contains([]CheckKind{CheckTLS, CheckHTTPS, CheckGRPCS}, c.Kind) {
		text("server_name", c.TLS.ServerName, checks.HostOnly(c.HTTP.Host))
		text("ca", c.TLS.CA, "")
		text("cert", c.TLS.Cert, "")
		text("key", c.TLS.Key, "")
		if c.TLS.Insecure {
			add("verify", "false")
		}
	}
	return strings.Join(out, ", ")
}

// times returns the times and counts of a check. Without timing, it omits interval, fast_interval and fall.
func (c *Check) times(timing bool) []string {
	always := []string{"timeout: " + conf.FormatDuration(c.Timeout), "rise: " + strconv.Itoa(c.Rise)}
	if !timing {
		return always
	}
	intervals := []string{"interval: " + conf.FormatDuration(c.Interval), "fast_interval: " + conf.FormatDuration(c.Fast)}
	return slices.Concat(intervals, always, []string{"fall: " + strconv.Itoa(c.Fall)})
}
