package listening

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/host/sockdiag"
)

// From include/uapi/linux/inet_diag.h and include/net/tcp_states.h.
const (
	attrInfo     = 2  // INET_DIAG_INFO
	attrV6Only   = 11 // INET_DIAG_SKV6ONLY
	offDataHeard = 52 // tcpi_last_data_recv in struct tcp_info of include/uapi/linux/tcp.h
	offAckHeard  = 56 // tcpi_last_ack_recv
	stateListen  = 1 << 10
	stateUnbound = 1 << 7 // TCP_CLOSE: a UDP socket that is not connected
	// stateConnected includes all states except TCP_TIME_WAIT, TCP_CLOSE and TCP_LISTEN. TCP_SYN_RECV includes sockets in TCP_NEW_SYN_RECV.
	stateConnected = 1<<SynReceived | 1<<Established | 1<<FinWait1 | 1<<FinWait2 | 1<<CloseWait | 1<<Closing | 1<<LastAck
)

// Sockets lists the sockets of the network namespace in which it was opened. It is not safe for concurrent use.
type Sockets struct {
	conn    *sockdiag.Conn
	last    *[UDP + 1]listing // by protocol; a map would make this type incomparable
	crowded bool              // a listing has exceeded maxUnrelated
}

// OpenSockets opens a connection to the kernel. Each call has a time limit of one second.
func OpenSockets() (*Sockets, error) {
	c, err := sockdiag.Open()
	if err != nil {
		return nil, err
	}
	return &Sockets{conn: c, last: new([UDP + 1]listing)}, nil
}

func (s *Sockets) Close() { s.conn.Close() }

// lookupCost is about the time in which the kernel finds the listener of one service.
const lookupCost = 20 * time.Microsecond

// Listeners returns sockets that accept connections or datagrams from any client: at least one for each service that has any, and
// otherwise those on its port. It is called ten times per second, so it looks the services up one by one if that is faster than a listing.
func (s *Sockets) Listeners(services []Service) (out []Listener, err error) {
	for _, q := range []sockdiag.Query{{Protocol: uint8(TCP), States: stateListen}, {Protocol: uint8(UDP), States: stateUnbound}} {
		wanted := slices.DeleteFunc(slices.Clone(services), func(x Service) bool { return uint8(x.Protocol) != q.Protocol })
		found, err := s.listenersOf(wanted, q)
		if err != nil {
			return nil, err
		}
		out = append(out, found...)
	}
	return out, nil
}

// listing is a search of all listeners of a protocol.
type listing struct {
	at      time.Time
	cost    time.Duration
	missing []Service // the services that it was made for, if none of them had a listener
	found   []Listener
}

// A listing that takes longer than slowListing is only repeated after listingShare times its duration, or after maxListingAge, unless the
// lookups show a change. It then only serves to find listeners on other addresses, and those that are bound to an interface.
const (
	slowListing   = 2 * time.Millisecond
	listingShare  = 200
	maxListingAge = 10 * time.Second
)

// listenersOf implements Listeners for the services of one protocol.
func (s *Sockets) listenersOf(services []Service, q sockdiag.Query) (out []Listener, err error) {
	protocol := Protocol(q.Protocol)
	last := s.last[protocol]
	if time.Duration(len(services))*lookupCost < last.cost {
		services = slices.DeleteFunc(services, func(x Service) bool {
			m, found := s.conn.Receiver(q, x.At, 0)
			l := decodeListener(&m, protocol)
			if !found || !l.takes(x) {
				return false
			}
			out = append(out, l)
			return true
		})
		recent := last.cost > slowListing && time.Since(last.at) < min(listingShare*last.cost, maxListingAge)
		if recent && len(services) > 0 && slices.Equal(services, last.missing) {
			return append(out, last.found...), nil
		}
	}
	if len(services) == 0 {
		s.last[protocol] = listing{cost: last.cost}
		return out, nil
	}
	last = listing{at: time.Now(), cost: last.cost}
	last.found, err = s.listPorts(services, q)
	if err != nil {
		return nil, err
	}
	last.cost = min(time.Since(last.at), 2*last.cost+lookupCost)          // a stall of this process does not predict the next listing
	if !slices.ContainsFunc(services, indexListeners(last.found).takes) { // otherwise only a listing may show that the listener closes
		last.missing = services
	}
	s.last[protocol] = last
	return append(out, last.found...), nil
}

// maxUnrelated limits the listeners on ports without a service.
const maxUnrelated = 1000

// listPorts lists the listeners on the ports of the services, and others unless this host has many.
// It omits IPv6 sockets if IPv4 sockets serve all.
func (s *Sockets) listPorts(services []Service, q sockdiag.Query) (out []Listener, err error) {
	ports, seen := make(map[uint16]bool), 0
	for _, x := range services {
		ports[x.At.Port()] = true
	}
	if len(ports) == 1 && s.crowded {
		q.Port = services[0].At.Port()
	}
	for _, q.Family = range []uint8{unix.AF_INET, unix.AF_INET6} {
		out, err = s.list(out, q, func(port uint16) bool {
			seen++
			s.crowded = s.crowded || seen > maxUnrelated
			return ports[port] || !s.crowded
		})
		index := indexListeners(out)
		if err != nil || !slices.ContainsFunc(services, func(x Service) bool { return !index.takes(x) }) {
			break
		}
	}
	return out, err
}

// ListeningPorts returns the TCP ports on which sockets accept connections to any of the addresses.
func (s *Sockets) ListeningPorts(addrs []netip.Addr) (ports []uint16, err error) {
	var all []Listener
	for _, family := range []uint8{unix.AF_INET, unix.AF_INET6} {
		all, err = s.list(all, sockdiag.Query{Family: family, Protocol: uint8(TCP), States: stateListen}, func(uint16) bool { return true })
		if err != nil {
			return nil, err
		}
	}
	for _, l := range all {
		if slices.ContainsFunc(addrs, func(a netip.Addr) bool { return l.takes(Service{TCP, netip.AddrPortFrom(a, l.At.Port())}) }) {
			ports = append(ports, l.At.Port())
		}
	}
	return ports, nil
}

func (s *Sockets) list(out []Listener, q sockdiag.Query, wanted func(port uint16) bool) ([]Listener, error) {
	err := s.conn.List(q, func(m sockdiag.Message) {
		if wanted(m.Local().Port()) {
			out = append(out, decodeListener(&m, Protocol(q.Protocol)))
		}
	})
	if err != nil {
		return nil, fmt.Errorf("failed to list listening sockets: %w", err)
	}
	return out, nil
}

// EachConnection calls f for each TCP connection to the given addresses of this host, including those in the handshake.
func (s *Sockets) EachConnection(addrs []netip.Addr, f func(Connection)) error {
	wanted := addressSet(addrs)
	for _, family := range []uint8{unix.AF_INET, unix.AF_INET6} {
		q := sockdiag.Query{Family: family, Protocol: uint8(TCP), Attributes: 1 << (attrInfo - 1), States: stateConnected}
		err := s.conn.List(q, func(m sockdiag.Message) {
			if c := decodeConnection(&m); wanted[c.Local.Addr()] {
				f(c)
			}
		})
		if err != nil {
			return fmt.Errorf("failed to list the connections: %w", err)
		}
	}
	return nil
}

func decodeListener(m *sockdiag.Message, p Protocol) Listener {
	only := m.Attribute(attrV6Only)
	return Listener{Protocol: p, At: m.Local(), Only: len(only) > 0 && only[0] != 0}
}

func decodeConnection(m *sockdiag.Message) Connection {
	c := Connection{Client: sockdiag.Unmap(m.Peer()), Local: sockdiag.Unmap(m.Local()), State: State(m.State)}
	c.Retransmissions = m.Retransmissions
	if info := m.Attribute(attrInfo); len(info) >= offAckHeard+4 {
		data, ack := binary.NativeEndian.Uint32(info[offDataHeard:]), binary.NativeEndian.Uint32(info[offAckHeard:])
		c.Heard = time.Duration(min(data, ack)) * time.Millisecond
	}
	return c
}
