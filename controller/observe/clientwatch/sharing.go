package clientwatch

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/echo"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/controller/observe/handshake"
	"github.com/drover-lb/drover/internal/admin"
)

// Keys of the records of a director.
const (
	knownRecord  gossip.Record[[]knownClients]          = "clients-known"
	countsRecord gossip.Record[observations]            = "clients"
	portsRecord  gossip.Record[map[netip.Addr][]uint16] = "clients-ports" // see ledger.usedPorts
)

const (
	// maxShared limits the clients in a record, and maxCounted its services and real servers.
	maxShared, maxCounted = 512, 256
)

// knownClients are some clients of an endpoint, for the director that takes over its VIP.
type knownClients struct {
	Endpoint netip.AddrPort `json:"endpoint"`
	Service  string         `json:"service,omitempty"`
	Remote   bool           `json:"remote,omitempty"` // see ledger.remote
	// Connected have completed handshakes, and Replied have also received data.
	Connected []netip.Addr `json:"connected,omitempty"`
	Replied   []netip.Addr `json:"replied,omitempty"`
}

// busiest returns the endpoints of some VIPs, those with the most known clients first.
func (l *ledger) busiest(vips map[netip.Addr]bool) []*endpoint {
	list := slices.DeleteFunc(slices.Collect(maps.Values(l.endpoints)), func(e *endpoint) bool { return !vips[e.addr.Addr()] })
	slices.SortFunc(list, func(a, b *endpoint) int { return cmp.Or(len(b.known)-len(a.known), a.addr.Compare(b.addr)) })
	return list
}

// export returns the most recent clients of the busiest endpoints, and their number. An endpoint has enough for the full quorum, or all.
func (l *ledger) export(held map[netip.Addr]bool) (out []knownClients, n int) {
	for _, e := range l.busiest(held) {
		if n+min(len(e.known), minKnown) > maxShared || len(out) == maxCounted/2 {
			continue
		}
		voters := slices.DeleteFunc(slices.Collect(maps.Keys(e.known)), func(v voter) bool { return e.known[v].adopted })
		if len(voters) == 0 {
			continue
		}
		slices.SortFunc(voters, func(a, b voter) int { return e.known[b].served.Compare(e.known[a].served) })
		voters = voters[:min(len(voters), minKnown)]
		slices.SortFunc(voters, func(a, b voter) int { return netip.Addr(a).Compare(netip.Addr(b)) })
		x := knownClients{Endpoint: e.addr, Service: e.name(), Remote: l.remote[e.addr.Addr()]}
		for _, v := range voters {
			if e.known[v].replied {
				x.Replied = append(x.Replied, netip.Addr(v))
			} else {
				x.Connected = append(x.Connected, netip.Addr(v))
			}
		}
		out, n = append(out, x), n+len(voters)
	}
	return out, n
}

// adopt adds the clients that another director knows, and returns the new ones.
func (l *ledger) adopt(list []knownClients, now time.Time) (added []netip.Addr) {
	for _, x := range list {
		svc := l.index.service(x.Endpoint)
		if (svc == nil) != (x.Service == "") {
			continue
		}
		e := l.endpoint(x.Endpoint, true)
		if e == nil {
			continue
		}
		e.total = max(e.total, uint64(len(x.Connected)+len(x.Replied)))
		l.remote[x.Endpoint.Addr()] = l.remote[x.Endpoint.Addr()] || x.Remote
		for i, a := range slices.Concat(x.Connected, x.Replied) {
			old, known := e.known[voterOf(a)]
			if !known {
				added = append(added, a)
			}
			if !known || old.adopted || now.Sub(old.served) > knownAge/2 {
				l.remember(e, voterOf(a), client{served: now, replied: i >= len(x.Connected) || old.replied, adopted: true})
			}
		}
	}
	return added
}

// observations are the numbers and states that a director shares for display.
type observations struct {
	Counts Counts                    `json:"counts,omitempty"`
	Paths  map[netip.Addr]echo.State `json:"paths,omitempty"`
}

// paths returns the state of the echoes to each VIP that this director serves, if it has a gateway. A port with a result is enough.
func (s *site) paths() map[netip.Addr]echo.State {
	out := make(map[netip.Addr]echo.State)
	for _, r := range s.Results {
		vip := r.VIP.Addr()
		if r.Kind == echo.ToVIP && !r.Mirrored && r.Gateway.IsValid() && r.State != echo.Pending && out[vip] != echo.OK {
			out[vip] = r.State
		}
	}
	return out
}

// usedPorts returns the TCP ports at which clients have ever been served, for the VIPs without services. It includes VIPs that have
// moved, because the next holder may never serve a client at a port that has failed there, too.
func (l *ledger) usedPorts() map[netip.Addr][]uint16 {
	out := make(map[netip.Addr][]uint16)
	for a, e := range l.endpoints {
		if vip := a.Addr(); len(l.index.byVIP[vip]) == 0 && e.total > 0 {
			out[vip] = append(out[vip], a.Port())
		}
	}
	for _, ports := range out {
		slices.Sort(ports)
	}
	return out
}

// UsedPorts returns the TCP ports at which live directors have seen clients served, for the VIPs without services.
func UsedPorts(n *cluster.Node) map[string][]uint16 {
	out := make(map[string][]uint16)
	for _, x := range portsRecord.Alive(n) {
		for a, ports := range x {
			vip := a.String()
			out[vip] = slices.Compact(slices.Sorted(slices.Values(append(out[vip], ports...))))
		}
	}
	return out
}

// Counts has the handshakes of the last minute, by the name of the service.
type Counts map[string]*ServiceCounts

// ServiceCounts has the handshakes of a service, and of its real servers by name.
type ServiceCounts struct {
	admin.Handshakes
	Servers map[string]*admin.Handshakes `json:"servers,omitempty"`
}

// summary returns the counts of the busiest services.
func (l *ledger) summary(held map[netip.Addr]bool) Counts {
	out, room := make(Counts), maxCounted
	for _, e := range l.busiest(held) {
		if e.service == nil || room <= 0 {
			continue
		}
		c := out[e.name()]
		if c == nil {
			c = &ServiceCounts{Servers: make(map[string]*admin.Handshakes)}
			out[e.name()] = c
			room--
		}
		c.Clients = max(c.Clients, len(e.known))
		for i := range e.history {
			x := &e.history[i]
			count(&c.Handshakes, x)
			d := e.serving[x.server]
			if d != nil && c.Servers[d.Name] == nil && room > 0 {
				c.Servers[d.Name] = new(admin.Handshakes)
				room--
			}
			if d != nil && c.Servers[d.Name] != nil {
				count(c.Servers[d.Name], x)
			}
		}
	}
	return out
}

func count(h *admin.Handshakes, x *entry) {
	switch {
	case x.ignored:
	case x.stage == handshake.Reply && !x.ok:
		h.Unanswered++
	case x.stage == handshake.Reply:
	case x.ok:
		h.Completed++
	default:
		h.Failed++
	}
}

// Evidence is what the live directors have observed about clients.
type Evidence struct {
	Counts   Counts                    // the sum for all directors
	Paths    map[netip.Addr]echo.State // of the echoes to VIPs
	Problems []gossip.Reported
}

// Read returns the evidence in the records of a node.
func Read(n *cluster.Node) Evidence {
	out := Evidence{Counts: make(Counts), Paths: make(map[netip.Addr]echo.State)}
	for _, r := range gossip.ProblemsRecord(Topic).Raw(n) {
		out.Problems = append(out.Problems, gossip.ProblemsIn(&r)...)
	}
	for _, x := range countsRecord.Alive(n) {
		out.Counts.add(x.Counts)
		maps.Copy(out.Paths, x.Paths)
	}
	return out
}

func (c Counts) add(other Counts) {
	for name, x := range other {
		if x == nil {
			continue
		}
		if c[name] == nil {
			c[name] = &ServiceCounts{Servers: make(map[string]*admin.Handshakes)}
		}
		sum := c[name]
		sum.Add(&x.Handshakes)
		for server, h := range x.Servers {
			if sum.Servers[server] == nil {
				sum.Servers[server] = new(admin.Handshakes)
			}
			sum.Servers[server].Add(cmp.Or(h, new(admin.Handshakes)))
		}
	}
}
