package handover

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"github.com/drover-lb/drover/controller/conntable"
	"github.com/drover-lb/drover/ipvs"
)

// ServerConnection is a TCP connection known to a real server.
type ServerConnection struct {
	Client, Virtual netip.AddrPort
	Server          netip.Addr    // address to which directors send its packets
	Closed          bool          // by the client, which sends no more data
	Heard           time.Duration // since the client's last packet
}

// Asked describes a request to real servers for all of their connections to some VIPs.
type Asked struct {
	VIPs    []netip.Addr
	Servers []netip.Addr // servers that have responded
	When    time.Time
}

// Adopt adds connections to the VIPs of this director that the kernel is missing, and returns their number.
//
// Deprecated: a director reconciles [Handover.Table] instead.
func (h *Handover) Adopt(ctx context.Context, from []ServerConnection) (n int, err error) {
	route := h.Table().Route
	for _, x := range from {
		to := netip.AddrPortFrom(x.Server, x.Virtual.Port())
		if _, ok := route(conntable.Entry{Protocol: ipvs.TCP, Virtual: x.Virtual, Destination: to}); !ok {
			h.waiting = append(h.waiting, x)
		}
	}
	return h.correct(ctx, Asked{When: time.Now()}, from, true)
}

// Ended makes the kernel stop counting connections as active that are missing in have, the response of the real servers, and returns their
// number.
//
// Deprecated: a director reconciles [Handover.Table] instead.
func (h *Handover) Ended(ctx context.Context, q Asked, have []ServerConnection) (n int, err error) {
	return h.correct(ctx, q, have, false)
}

// correct sends the corrections that follow from connections, either for missing entries or for existing ones, and returns their number.
func (h *Handover) correct(ctx context.Context, q Asked, from []ServerConnection, missing bool) (n int, err error) {
	if !h.Listens() {
		return 0, ErrNoBackup
	}
	sockets := make(map[netip.Addr][]conntable.Socket)
	for _, server := range q.Servers {
		sockets[server] = nil
	}
	// If a client has used a port twice, the older connection has ended.
	newest := make(map[[2]netip.AddrPort]ServerConnection)
	for _, x := range from {
		k := [2]netip.AddrPort{x.Client, x.Virtual}
		if other, ok := newest[k]; !ok || x.Heard < other.Heard {
			newest[k] = x
		}
	}
	for _, x := range newest {
		sockets[x.Server] = append(sockets[x.Server], conntable.Socket{Client: x.Client, Local: x.Virtual, Closed: x.Closed, Idle: x.Heard})
	}
	var ev conntable.Evidence
	for server, list := range sockets {
		sees := func(at netip.AddrPort) bool {
			return slices.Contains(q.Servers, server) && slices.Contains(q.VIPs, at.Addr())
		}
		ev.Servers = append(ev.Servers, conntable.ServerList{Addresses: []netip.Addr{server}, Asked: q.When, Sockets: list, Sees: sees})
	}
	t := h.Table()
	h.o.Loop.Await(ctx, func() {
		var list []conntable.Correction
		list, err = t.Corrections(ctx, &ev)
		list = slices.DeleteFunc(list, func(x conntable.Correction) bool {
			return missing != (x.New || x.State == "CLOSE") || !t.Holds(x.Virtual.Addr())
		})
		if len(list) > 0 {
			err = t.Send(ctx, list)
		}
		n = len(slices.DeleteFunc(list, func(x conntable.Correction) bool { return x.New != missing }))
	})
	return n, err
}
