package importer

import (
	"net"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/ipvs"
)

// ServerPort returns the port that packets have at a real server for which port is configured. Only masquerading changes it, and
// not where the kernel keeps the port of each connection: in services for all ports, and in persistent ones by firewall mark.
func ServerPort(port uint16, s *spec.Service, forward ipvs.Forward) uint16 {
	if forward != ipvs.Masq || s.Port == 0 && (s.FWMark == 0 || s.Flags&ipvs.Persistent != 0) {
		return s.Port
	}
	return port
}

// names maps common service names to ports, for hosts whose /etc/services does not have them.
var names = map[string]uint16{
	"domain": 53, "ftp": 21, "http": 80, "http-alt": 8080, "https": 443, "imap": 143, "imaps": 993, "ldap": 389, "ldaps": 636,
	"mysql": 3306, "nntp": 119,
	"ntp": 123, "pop3": 110, "pop3s": 995, "postgresql": 5432, "radius": 1812, "rdp": 3389, "sip": 5060, "smtp": 25, "smtps": 465, "ssh": 22,
	"submission": 587, "syslog": 514, "telnet": 23, "webcache": 8080, "www": 80,
}

// LookupPort returns a port by its number or its name, as this host knows it.
func LookupPort(s string, p ipvs.Protocol) (uint16, bool) {
	network := "tcp"
	if p == ipvs.UDP {
		network = "udp"
	}
	if n, err := net.LookupPort(network, s); err == nil {
		return uint16(n), true
	}
	n, ok := names[s]
	return n, ok
}
