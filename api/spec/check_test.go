package spec

import (
	"math/rand/v2"
	"net/netip"
	"time"

	"github.com/drover-lb/drover/internal/conf/checks"
	"github.com/drover-lb/drover/ipvs"
)

// randomChecks sometimes adds valid checks to a service.
func randomChecks(r *rand.Rand, s *Service) {
	pick := func(words ...string) string { return words[r.IntN(len(words))] }
	for i := range r.IntN(3) {
		c := Check{Check: checks.Check{Kind: checks.Kinds[r.IntN(len(checks.Kinds))]}, Path: PathRIP, Port: uint16(1 + i)}
		if c.Kind == checks.ICMP {
			c.Port = 0
		}
		hasVIP := s.FWMark == 0 && commonForward(s.RealServers) != ipvs.Masq
		throughVIP := c.Kind != checks.ICMP && c.Kind != checks.ScriptKind && hasVIP
		if throughVIP && r.IntN(2) == 0 {
			c.Path = PathVIP
		}
		if c.Path == PathRIP && r.IntN(2) == 0 {
			c.Mark = 1 + r.Uint32N(1<<32-1)
		}
		if r.IntN(3) == 0 {
			c.Bind = netip.MustParseAddr("10.9.9.9")
			if s.Family == ipvs.IPv6 {
				c.Bind = netip.MustParseAddr("fd00::9")
			}
		}
		c.Interval = checks.MinInterval + time.Duration(r.Int64N(int64(checks.MaxInterval-checks.MinInterval)))
		c.Fast = checks.MinInterval + time.Duration(r.Int64N(int64(c.Interval-checks.MinInterval)+1))
		c.Timeout = checks.MinTimeout + time.Duration(r.Int64N(int64(checks.MaxTimeout-checks.MinTimeout)))
		c.Rise, c.Fall = 1+r.IntN(checks.MaxRiseFall), 1+r.IntN(checks.MaxRiseFall)
		switch c.Kind {
		case checks.GRPC, checks.GRPCS:
			c.Service = pick("", "a.b.C")
		case checks.DNS:
			c.Name, c.Record = pick(".", "example.com."), pick(checks.Records...)
		case checks.UDP:
			c.Send, c.Expect = pick("x", "\x01\n\"", "null"), pick("", "^a", "1")
		case checks.SMTP:
			c.Helo = pick(checks.DefaultHelo, "a.example.com")
		case checks.ScriptKind:
			c.Script = checks.Script{Command: pick("/bin/true", "/bin/a\n-b\n1"), User: pick(checks.DefaultScriptUser, "root")}
			if c.Script.Dynamic = r.IntN(2) == 0; c.Script.Dynamic {
				c.Script.Min, c.Script.Max = r.Uint32N(10), 10+r.Uint32N(200)
			}
		case checks.TCP, checks.TLS, checks.ICMP:
		case checks.HTTP, checks.HTTPS:
			c.HTTP = checks.Request{Method: pick("GET", "HEAD", "OPTIONS"), URI: pick("/", "/a?b=c&d", "/%20\"'#:"),
				Host:    pick("", "example.com", "[fd00::1]:80"),
				Headers: pick("", "X-A: b: c", "X-A: \"b\"\nX-B: "), Status: pick(checks.DefaultStatus, "200", "200-299,404"),
				Body: pick("", "^ok$", "a: \"b\" # c", "\\s+\t")}
		}
		if c.Kind == checks.TLS || c.Kind == checks.HTTPS || c.Kind == checks.GRPCS {
			c.TLS = checks.Handshake{ServerName: pick("a.example.com", "b"), CA: pick("", "/a b")}
			if r.IntN(2) == 0 {
				c.TLS = checks.Handshake{Insecure: true, ServerName: checks.HostOnly(c.HTTP.Host), Cert: "/c", Key: "/k"}
			}
		}
		s.Checks = append(s.Checks, c)
	}
	if len(s.Checks) > 0 {
		h := &s.Health
		h.OnFail = []OnFail{Remove, RemoveIfLost, WeightZero}[r.IntN(3)]
		h.SlowStart, h.FlapHold = time.Duration(r.Int64N(int64(time.Hour))), []time.Duration{0, DefaultFlapHold, time.Minute}[r.IntN(3)]
		h.Quorum, h.Panic = 1+r.Uint32N(5), 1+r.IntN(100)
		h.Hysteresis = r.Uint32N(h.Quorum)
		if len(s.RealServers) > 0 && r.IntN(2) == 0 {
			h.Sorry = s.RealServers[0].Destination
			h.Sorry.Weight = 1 + r.Uint32N(9)
		}
	}
}
