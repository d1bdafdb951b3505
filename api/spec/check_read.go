package spec

import (
	"slices"
	"strings"
	"time"

	"github.com/drover-lb/drover/internal/conf"
	"github.com/drover-lb/drover/internal/conf/checks"
	"github.com/drover-lb/drover/ipvs"
)

type rawHealth struct {
	OnFail         conf.Value         `yaml:"on_fail"`
	SlowStart      conf.Value         `yaml:"slow_start"`
	FlapHold       conf.Value         `yaml:"flap_hold"`
	Eject          conf.Value         `yaml:"eject"`
	Quorum         conf.Value         `yaml:"quorum"`
	Hysteresis     conf.Value         `yaml:"hysteresis"`
	SorryServer    conf.At[rawServer] `yaml:"sorry_server"`
	PanicThreshold conf.Value         `yaml:"panic_threshold"`
}

// checkReader reads the destination and source of a check.
type checkReader struct {
	*serviceReader
	r   *conf.Reader
	raw *checks.Raw
	out Check
	ok  bool
}

func (s *serviceReader) checks() {
	list := s.raw.Checks.V
	if len(list) > checks.Most {
		s.r.Errorf(s.raw.Checks.Pos, "checks", "%d checks exceed the limit of %d", len(list), checks.Most)
		return
	}
	s.svc.TimingOmitted = len(list) > 0
	for i := range list {
		c := checkReader{serviceReader: s, raw: &list[i].V}
		if c.raw.Interval.Set || c.raw.FastInterval.Set || c.raw.Fall.Set {
			s.svc.TimingOmitted = false
		}
		c.r = s.r.In("%s", label("checks", i, c.raw.Type))
		c.out.Check, c.ok = checks.Read(c.r, c.raw, list[i].Pos, checks.Kinds...)
		if c.out.Kind == "" {
			continue
		}
		if c.out.Kind == checks.DNS {
			c.out.Transport = DNSTransport(c.out.Transport, s.svc.Transport())
		}
		c.way(list[i].Pos)
		if !c.ok {
			continue
		}
		if slices.Contains(s.svc.Checks, c.out) {
			c.r.Errorf(list[i].Pos, "", "is a duplicate")
			continue
		}
		s.svc.Checks = append(s.svc.Checks, c.out)
	}
	switch {
	case len(list) > 0, s.raw.Health.Set && s.svc.Pool != "":
		s.health()
	case s.raw.Health.Set:
		s.r.Errorf(s.raw.Health.Pos, "health", "requires checks or a pool, for example checks: [tcp]")
	}
}

// DNSTransport returns the Transport of a dns check, from the one that is written and the protocol of the service.
func DNSTransport(written checks.Kind, service ipvs.Protocol) checks.Kind {
	if written == checks.TCP || (written == "" && service == ipvs.TCP) {
		return checks.TCP
	}
	return ""
}

// health reads how the service reacts to the results of its checks.
func (s *serviceReader) health() {
	raw, r, h := &s.raw.Health.V, s.r.In("health"), &s.svc.Health
	h.OnFail = conf.OneOf(r, raw.OnFail, "on_fail", s.svc.onFail(), Remove, RemoveIfLost, WeightZero)
	h.RemoveWritten = raw.OnFail.Set && h.OnFail == Remove && !s.svc.Everywhere
	h.SlowStart = r.Duration(raw.SlowStart, "slow_start", 0, time.Hour, 0)
	if sch := s.svc.Scheduler; h.SlowStart > 0 && !s.svc.ByWeight() {
		s.warn(raw.SlowStart.Pos, s.place, "health: slow_start has no effect with the scheduler %s, which ignores weights: use wrr or wlc", sch)
	}
	h.FlapHold = r.Duration(raw.FlapHold, "flap_hold", 0, 10*time.Minute, DefaultFlapHold)
	h.Eject = r.Bool(raw.Eject, "eject", false)
	if h.Eject && s.svc.Transport() != ipvs.TCP {
		r.Errorf(raw.Eject.Pos, "eject", "requires a TCP service with an address, because it depends on the handshakes of clients")
	}
	h.Quorum = uint32(r.Int(raw.Quorum, "quorum", 1, maxThreshold, DefaultQuorum))
	h.Hysteresis = uint32(r.Int(raw.Hysteresis, "hysteresis", 0, int64(h.Quorum)-1, 0))
	panics := int64(DefaultPanic)
	if raw.SorryServer.Set {
		panics = 100
		h.Sorry = s.sorry(r, &raw.SorryServer)
	}
	h.Panic = int(r.Int(raw.PanicThreshold, "panic_threshold", 1, 100, panics))
	h.PanicWritten = raw.PanicThreshold.Set && h.Panic == DefaultPanic && !raw.SorryServer.Set
}

// fail records an error.
func (c *checkReader) fail(pos conf.Pos, field, format string, args ...any) {
	c.ok = false
	c.r.Errorf(pos, field, format, args...)
}

// way reads the destination and source of a check.
func (c *checkReader) way(pos conf.Pos) {
	raw, o := c.raw, &c.out
	if raw.Port.Set {
		o.Port = uint16(c.r.Int(raw.Port, "port", 1, 65535, 0))
		c.ok = c.ok && o.Port != 0
		if o.Kind == checks.ICMP {
			c.fail(raw.Port.Pos, "port", "is not supported, because ICMP has no ports")
		}
	} else if c.port == 0 && !c.svc.MultiPort() && o.Kind != checks.ICMP {
		c.fail(pos, "port", "is required, because the service has no port")
	}
	def := PathVIP
	why := ""
	switch {
	case o.Kind == checks.ICMP, o.Kind == checks.ScriptKind:
		def, why = PathRIP, "is not supported for checks of type "+string(o.Kind)
	case c.byOwnMark():
		def, why = PathRIP, "requires a service with an address, because the VIPs of an fwmark are unknown"
	case c.forwardOK && c.forward == ipvs.Masq:
		def, why = PathRIP, "requires forwarding: direct or tunnel, where real servers have the VIP"
	}
	if t := raw.Path.Text; strings.HasPrefix(t, "/") {
		c.fail(raw.Path.Pos, "path", "%q is not vip or rip: for the path of the URL, write uri: %s", t, t)
		return
	}
	word := conf.OneOf(c.r, raw.Path, "path", def, PathVIP, PathRIP)
	if raw.Path.Set && string(word) != raw.Path.Text {
		c.ok = false
	}
	o.Path = word
	if word == PathVIP && why != "" {
		c.fail(raw.Path.Pos, "path", "vip %s", why)
	}
	if raw.Bind.Set {
		if o.Bind = hostAddr(c.r, raw.Bind); !o.Bind.IsValid() {
			c.ok = false
		} else if c.keyOK && ipvs.FamilyOf(o.Bind) != c.svc.Family {
			c.fail(raw.Bind.Pos, "bind", "%s is %s, the service is %s", o.Bind, familyName(ipvs.FamilyOf(o.Bind)), familyName(c.svc.Family))
		}
	}
	if raw.Mark.Set {
		o.Mark = uint32(c.r.Int(raw.Mark, "mark", 1, 1<<32-1, 0))
		c.ok = c.ok && o.Mark != 0
		if word == PathVIP {
			c.fail(raw.Mark.Pos, "mark", "requires path: rip, because with path: vip the mark selects the real server")
		}
	}
}
