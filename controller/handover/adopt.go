package handover

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/drover-lb/drover/controller/kernel"
	"github.com/drover-lb/drover/ipvs"
)

// ServerConnection is a TCP connection known to a real server.
type ServerConnection struct {
	Client, Virtual netip.AddrPort
	Server          netip.Addr    // address to which directors send its packets
	Closed          bool          // by the client, which sends no more data
	Heard           time.Duration // since the client's last packet
}

// Timeouts of the kernel for connections without packets, and for those that the client has closed (tcp_timeouts in
// net/netfilter/ipvs/ip_vs_proto_tcp.c). An older connection at a real server is stale: its client may have opened
// another one from the same port since.
const (
	adoptOpen   = 15 * time.Minute
	adoptClosed = 2 * time.Minute
)

// ErrNoBackup is returned if the kernel does not accept connections from other directors.
var ErrNoBackup = errors.New("no backup sync daemon runs")

// Listens reports whether the kernel accepts connections from other directors.
func (h *Handover) Listens() bool { return h.runs(ipvs.Backup) }

// Adopt adds connections to the VIPs of this director that the kernel is missing, and returns their number: the last active
// director may have failed before it sent them. It may also have failed to report the end of a connection from its host to itself,
// so the kernel marks such connections of other hosts as closed.
func (h *Handover) Adopt(ctx context.Context, from []ServerConnection) (n int, err error) {
	if !h.Listens() {
		return 0, ErrNoBackup
	}
	f := h.o.Loop.Facts()
	known, most := f.Connections <= SendMost, adoptOpen
	if !known { // the last active director's kernel has sent all but the newest
		most = SendSince
	}
	list := f.adoptable(from, most)
	_, absent := f.splitByServer(from)
	h.waiting = append(h.waiting, absent...)
	if len(list) == 0 && !known {
		return 0, nil
	}
	forward, vips := f.forwarding(), f.in(f.Active)
	var over []ipvs.Synced
	ctx, cancel := context.WithTimeout(ctx, sendTimeout)
	defer cancel()
	h.o.Loop.Await(ctx, func() {
		if known {
			addrs, aerr := h.o.Kernel.Addresses(ctx)
			own := func(c netip.Addr) bool {
				return aerr != nil || slices.ContainsFunc(addrs, func(a kernel.Address) bool { return a.Prefix.Addr() == c })
			}
			err = h.o.Kernel.Connections(ctx, func(x ipvs.Connection) error {
				delete(list, connection{x.Protocol, x.Client, x.Virtual})
				if x.State != "ESTABLISHED" || !vips[x.Virtual.Addr()] || !withItself(x.Client.Addr(), x.Virtual.Addr(), x.Destination.Addr()) || own(x.Client.Addr()) {
					return nil
				}
				if way, ok := forward(x.Destination); ok {
					x.State, x.Expires = "CLOSE", 0
					over = append(over, ipvs.Synced{Connection: x, Forward: way})
				}
				return nil
			})
		}
		if err == nil && len(list)+len(over) > 0 {
			n, err = len(list), h.o.Kernel.Tell(ctx, f.Daemon, f.withMarks(slices.AppendSeq(over, maps.Values(list))), true)
		}
	})
	return n, err
}

// AdoptWaiting adopts the connections of earlier calls of Adopt whose real servers have entered the table since: after a restart, a server
// may pass its first check later than it reports its connections. They are discarded when the backup daemon has stopped.
func (h *Handover) AdoptWaiting(ctx context.Context) (n int, err error) {
	if len(h.waiting) == 0 || time.Now().After(h.lingerUntil) || !h.Listens() {
		h.waiting = nil
		return 0, nil
	}
	f := h.o.Loop.Facts()
	var present []ServerConnection
	if present, h.waiting = f.splitByServer(h.waiting); len(present) == 0 {
		return 0, nil
	}
	return h.Adopt(ctx, present)
}

// splitByServer separates the connections whose real servers are in the table from the others.
func (f *Facts) splitByServer(list []ServerConnection) (present, absent []ServerConnection) {
	forward := f.forwarding()
	for _, x := range list {
		if _, ok := forward(netip.AddrPortFrom(x.Server, x.Virtual.Port())); ok {
			present = append(present, x)
		} else {
			absent = append(absent, x)
		}
	}
	return present, absent
}

// adoptable returns the connections that the kernel may lack, with a packet within most.
func (f *Facts) adoptable(from []ServerConnection, most time.Duration) map[connection]ipvs.Synced {
	vips, forward := f.in(f.Active), f.forwarding()
	// If a client has used the same port twice, the older connection has ended.
	slices.SortFunc(from, func(a, b ServerConnection) int { return cmp.Compare(a.Heard, b.Heard) })
	list := make(map[connection]ipvs.Synced)
	for i := range from {
		x := &from[i]
		k := connection{ipvs.TCP, x.Client, x.Virtual}
		to := netip.AddrPortFrom(x.Server, x.Virtual.Port())
		way, ok := forward(to)
		if _, twice := list[k]; twice || !ok || !vips[x.Virtual.Addr()] || x.Client.Addr().BitLen() != x.Virtual.Addr().BitLen() {
			continue
		}
		if withItself(x.Client.Addr(), x.Virtual.Addr(), x.Server) || x.Heard > most || x.Closed && x.Heard > adoptClosed {
			continue
		}
		s := ipvs.Synced{Forward: way, Tentative: true, Connection: ipvs.Connection{Protocol: ipvs.TCP, Client: x.Client, Virtual: x.Virtual, Destination: to}}
		// The client's next packet changes the state to established (tcp_states_dos of ip_vs_proto_tcp.c).
		s.State, s.Expires = "SYN_RECV", adoptOpen
		if x.Closed {
			s.State, s.Expires = "FIN_WAIT", adoptClosed
		}
		list[k] = s
	}
	return list
}

// Timer is a [Kernel] that returns its connection timeouts. For others, the defaults of Linux apply.
type Timer interface {
	Timeouts(ctx context.Context) (ipvs.Timeouts, error)
}

// Asked describes a request to real servers for all of their connections to some VIPs.
type Asked struct {
	VIPs    []netip.Addr
	Servers []netip.Addr // servers that have responded
	When    time.Time
}

// Ended makes the kernel, and the kernels of other directors, stop counting closed connections as active, and returns their number: the last active
// director may have failed before it reported their end, and the kernel waits 15 minutes for their next packet. have is the response of the real
// servers; a connection that is missing there, and had no packet since the request, has ended.
//
// An older agent does not know the connections of containers. They therefore stay in the table for the same time, and count
// as active again with their next packet.
func (h *Handover) Ended(ctx context.Context, q Asked, have []ServerConnection) (n int, err error) {
	if !h.Listens() {
		return 0, ErrNoBackup
	}
	f := h.o.Loop.Facts()
	if f.Connections > SendMost {
		h.o.Log.Info("too many connections to determine which have ended: some may count as active for 15 minutes", "connections", f.Connections, "at_most", SendMost)
		return 0, nil
	}
	closed := make(map[connection]bool, len(have)) // by their clients
	for i := range have {
		closed[connection{ipvs.TCP, have[i].Client, have[i].Virtual}] = have[i].Closed
	}
	forward, active := f.forwarding(), f.in(f.Active)
	var over []ipvs.Synced
	ctx, cancel := context.WithTimeout(ctx, sendTimeout)
	defer cancel()
	h.o.Loop.Await(ctx, func() {
		timeouts := ipvs.Timeouts{TCP: adoptOpen}
		if k, ok := h.o.Kernel.(Timer); ok {
			if timeouts, err = k.Timeouts(ctx); err != nil {
				return
			}
		}
		err = h.o.Kernel.Connections(ctx, func(x ipvs.Connection) error {
			way, ok := forward(x.Destination)
			vip, silent := x.Virtual.Addr(), timeouts.TCP-x.Expires-time.Second // minimum, as the list has whole seconds
			if !ok || way == ipvs.Masq || x.Protocol != ipvs.TCP || x.State != "ESTABLISHED" || !active[vip] || silent < time.Since(q.When) ||
				!slices.Contains(q.VIPs, vip) || !slices.Contains(q.Servers, x.Destination.Addr()) {
				return nil
			}
			switch half, known := closed[connection{x.Protocol, x.Client, x.Virtual}]; {
			case half:
				x.State, x.Expires = "FIN_WAIT", adoptClosed
			case known:
				return nil
			default:
				x.State = "NONE" // a state that directors do not send to each other
			}
			over = append(over, ipvs.Synced{Connection: x, Forward: way, Tentative: true})
			return nil
		})
		if err == nil && len(over) > 0 {
			err = h.o.Kernel.Tell(ctx, f.Daemon, f.withMarks(over), true)
		}
	})
	return len(over), err
}
