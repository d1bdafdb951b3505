package clientwatch

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster/echo"
	"github.com/drover-lb/drover/controller/observe/handshake"
	"github.com/drover-lb/drover/ipvs"
)

// A UDP client acknowledges nothing, but its entry in the kernel's table shows where it is, and that its datagrams reach IPVS. That
// overrules a lost echo to the VIP, which is a TCP segment that a firewall may rightly drop.

// addDatagram records the last datagram of a UDP entry, which expires after timeout.
func (l *ledger) addDatagram(c *ipvs.Connection, local bool, timeout time.Duration, now time.Time) {
	vip := c.Virtual.Addr()
	l.remote[vip] = l.remote[vip] || !local
	if c.Expires > timeout { // the timeout was shortened since
		return
	}
	l.markServed(vip, local, now.Add(c.Expires-timeout-lossLead)) // a handover can renew an entry
	if !local {
		l.datagrams[vip] = later(l.datagrams[vip], now.Add(c.Expires-timeout))
	}
}

// servesUDP reports whether a VIP has a UDP service.
func (x *index) servesUDP(vip netip.Addr) bool {
	return slices.ContainsFunc(x.byVIP[vip], func(s *spec.Service) bool { return s.Transport() == ipvs.UDP })
}

// readDatagrams reads the entries of UDP clients while they could overrule or replace an echo, and otherwise until one is behind a gateway.
func (m *Monitor) readDatagrams(ctx context.Context, s *site, now time.Time) {
	paths := s.paths()
	vips := slices.DeleteFunc(s.heldVIPs(), func(a netip.Addr) bool {
		return !s.index.servesUDP(a) || m.ledger.remote[a] && !m.paths.needsDatagrams && (paths[a] == echo.OK || !m.o.Clustered)
	})
	if len(vips) == 0 || !m.datagramReads.due(m.paths.needsDatagrams, now) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, handshake.Interval)
	defer cancel()
	timeouts, err := m.o.Timeouts(ctx)
	if err != nil {
		return
	}
	own := ownSubnets()
	listed, _ := readConnections(func(c *ipvs.Connection) bool {
		if c.Protocol != ipvs.UDP || c.Client.Port() == 0 { // a template of persistence has no port
			return true
		}
		if _, wanted := slices.BinarySearchFunc(vips, c.Virtual.Addr(), netip.Addr.Compare); wanted && !s.hosts[c.Client.Addr()] {
			m.ledger.addDatagram(c, own.contains(c.Client.Addr()), timeouts.UDP, now)
		}
		return true
	})
	m.datagramReads = lastRead{now, listed}
}
