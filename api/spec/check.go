package spec

import (
	"net/netip"
	"strings"
	"time"

	"github.com/drover-lb/drover/internal/conf/checks"
	"github.com/drover-lb/drover/ipvs"
)

// Check is a health check of a real server. It is comparable: real servers with equal checks of the same destination share one probe.
//
// It adds a destination and a source to a [checks.Check]. Its Transport is never UDP, but "", so that equal checks compare as equal.
type Check struct {
	checks.Check
	Path CheckPath
	Port uint16     // 0: port of the real server
	Bind netip.Addr // source address; if invalid, the kernel chooses one, but never a VIP
	Mark uint32     // firewall mark of the probes, only with path rip; 0 for none
}

// SendsBackslash reports whether a UDP check sends a backslash that was probably meant as an escape. Only steps have escapes.
func (c *Check) SendsBackslash() bool { return c.Kind == checks.UDP && strings.Contains(c.Send, `\`) }

// CheckHost is a probe that a director adds itself: any reply to a TCP SYN shows that the host of a real server runs. No connection
// results.
const CheckHost checks.Kind = "host"

// Reaction returns Health, or the defaults if it is not set, for example for a pool without checks.
func (s *Service) Reaction() Health {
	if s.Health != (Health{}) {
		return s.Health
	}
	return Health{OnFail: s.onFail(), FlapHold: DefaultFlapHold, Quorum: DefaultQuorum, Panic: DefaultPanic}
}

// onFail returns the default action for real servers that are down. For an anycast service it must not be removal: a director that removed a
// server which the others can still reach would break connections that routers move to it.
func (s *Service) onFail() OnFail {
	if s.Everywhere {
		return WeightZero
	}
	return Remove
}

// ChecksOwnPort reports whether a check connects to a port on which a real server serves the clients of s.
func (s *Service) ChecksOwnPort(c *Check, server ipvs.DestKey) bool {
	return c.Port == 0 || c.Port == server.Port || s.MultiPort() && s.Ports.Contains(c.Port)
}

// CheckPath is the destination and route of a probe.
type CheckPath string

const (
	// PathVIP: to the VIP through the specific real server, like packets from clients.
	PathVIP CheckPath = "vip"
	// PathRIP: to the real server's own address.
	PathRIP CheckPath = "rip"
)

// Health configures how a service reacts to the results of its checks. It is comparable.
type Health struct {
	OnFail OnFail
	// SlowStart is the time in which the weight of a server that comes up grows from a tenth to the full value.
	SlowStart time.Duration
	// FlapHold is how long a server must stay up after it went down for the second time in a row before it is used again, unless no other
	// server is available. The time doubles with each further failure. 0 disables it.
	FlapHold time.Duration
	// Quorum is the required total weight of the servers that are up. The quorum is lost below Quorum - Hysteresis, and restored at Quorum +
	// Hysteresis.
	Quorum, Hysteresis uint32
	// Sorry is the server that is used while the quorum is lost. Its Addr is invalid if there is none.
	Sorry ipvs.Destination
	// Panic is a percentage: if more servers than this go down at once, all of them stay in use. 100 disables it.
	Panic int
	// PanicWritten is set if the file has Panic with the value DefaultPanic, which then counts every failure, like all other written values.
	PanicWritten bool
	// Eject takes a real server out for a while if its clients fail while other servers serve.
	Eject bool
	// RemoveWritten is set if the file has on_fail: remove where that is the default. See [Service.Resets].
	RemoveWritten bool
}

// OnFail is the action for a real server that is down.
type OnFail string

const (
	// Remove removes it from the table. With expire_nodest_conn, its clients receive a reset for their next packet.
	Remove OnFail = "remove"
	// WeightZero sets its weight to 0: it receives no new connections, and existing ones continue. UDP services remove it anyway, because
	// otherwise the kernel would continue to send it the datagrams of clients that reuse their port.
	WeightZero OnFail = "weight_0"
	// RemoveIfLost is like WeightZero, but removes the server once its host has been lost for a while.
	RemoveIfLost OnFail = "remove_if_lost"
)

const (
	// DefaultCheckMark is the default for the first firewall mark of the checks.
	DefaultCheckMark = 0x44520000
	// CheckMarks is the number of consecutive marks for checks: one per real server that is checked at its VIPs.
	CheckMarks = 1 << 16
)

// Defaults for the reaction to the results of checks.
const (
	DefaultFlapHold = 10 * time.Second
	DefaultQuorum   = 1
	DefaultPanic    = 99 // without a sorry server; 99 means that all must fail
)

// Checked reports whether the state of the real servers is monitored, by checks or by the agents of a pool.
func (s *Service) Checked() bool { return len(s.Checks) > 0 || s.Pool != "" }

// anycastHopLimit lets a server forward a probe twice, as to a container. A server that lacks an anycast VIP needs three hops to have
// another one reply: itself, a router, and a director, which only recognises its own probes.
const anycastHopLimit = 3

// The filters of a director recognise the packets that other directors send to a VIP by their hop limit: CheckHopLimit for checks, and at
// most LowHopLimit for echoes and the checks of anycast VIPs.
const (
	CheckHopLimit = 255
	LowHopLimit   = 4
)

// Place is the destination of a probe. It is comparable.
type Place struct {
	To netip.AddrPort
	// Via is the real server through which the probe is sent, without port, weight and thresholds. Its Addr is invalid if the probe uses
	// normal routing.
	Via ipvs.Destination
	// HopLimit is the time to live of the probe's packets; 0 for the default.
	HopLimit uint8
	// For is the VIP that is passed to a script. It is invalid for all other checks, which do not depend on the VIP.
	For netip.Addr
}

// VIP returns For as text, or "" if it is not set.
func (p *Place) VIP() string {
	if !p.For.IsValid() {
		return ""
	}
	return p.For.String()
}

// Place returns the destination of a check of a real server for the given path.
func (s *Service) Place(c *Check, path CheckPath, d *ipvs.Destination) Place {
	port := d.Port
	switch {
	case c.Port != 0:
		port = c.Port
	case s.MultiPort():
		port = s.FirstPort()
	case c.Kind == CheckTunnel, c.Kind == CheckHost:
		port = max(port, 1) // a service for all ports
	}
	if path == PathVIP {
		via := *d
		via.Port, via.Weight, via.Upper, via.Lower = 0, 1, 0, 0
		p := Place{To: netip.AddrPortFrom(s.VIP(), port), Via: via, HopLimit: CheckHopLimit}
		if s.Everywhere && d.Forward == ipvs.DirectRoute {
			p.HopLimit = anycastHopLimit
		}
		return p
	}
	p := Place{To: netip.AddrPortFrom(d.Addr, port)}
	if c.Kind == checks.ScriptKind {
		p.For = s.VIP()
	}
	return p
}
