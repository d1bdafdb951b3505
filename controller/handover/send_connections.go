package handover

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/drover-lb/drover/controller/conntable"
	"github.com/drover-lb/drover/controller/plan"
	"github.com/drover-lb/drover/ipvs"
)

const (
	// sendTimeout limits the time to send the newest connections to a successor that does not fetch them.
	sendTimeout = 2 * time.Second
	// quickListing is the number of connections up to which a successor is expected to get the newest ones from this process, before the
	// kernel would have sent them. With more, the master daemon runs until it has.
	quickListing = 100_000
	// SendSince is how long the kernel holds back the newest connection: IPVS_SYNC_FLUSH_TIME, and up to
	// IPVS_SYNC_CHECK_PERIOD more. It has sent older ones.
	SendSince = 3 * time.Second
	// opening is how long the kernel keeps a connection that is being opened.
	opening = time.Minute
)

// shouldSend reports whether a connection is sent to a successor. One that has ended is sent too: the kernel may not have sent that yet,
// and the successor would consider it open for another 15 minutes. The kernel's daemons do not send connections that are being opened
// (ip_vs_sync_conn_needed() in net/netfilter/ipvs/ip_vs_sync.c).
func shouldSend(x *ipvs.Connection) bool {
	switch x.Protocol {
	case ipvs.TCP:
		return slices.Contains([]string{"SYN_RECV", "ESTABLISHED", "FIN_WAIT", "CLOSE_WAIT", "TIME_WAIT", "CLOSE"}, x.State)
	case ipvs.UDP:
		return x.Client.Port() != 0 // 0: a persistence template
	}
	return false
}

// Resend sends the connections to the VIPs of this director that have had a packet since a time to the other directors. It waits in
// [Loop].Await for as long as the table is read.
func (h *Handover) Resend(ctx context.Context, since time.Time) {
	f, t := h.o.Loop.Facts(), h.Table()
	if !h.o.Sync || len(f.Active) == 0 || len(f.Table.Services) == 0 {
		return
	}
	t.Daemon = f.Daemon
	h.o.Loop.Await(ctx, func() {
		if err := t.Broadcast(ctx, since); err != nil && ctx.Err() == nil {
			h.o.Log.Warn("failed to send connections to the other directors", "error", err)
		}
	})
}

// send sends the newest connections to the VIPs of groups to a successor that does not fetch them, unless they were sent in the same state,
// and reports whether that has worked. Connections from a host to itself are sent as closed.
func (h *Handover) send(ctx context.Context, groups []string) (ok bool) {
	f := h.o.Loop.Facts()
	ctx, cancel := context.WithTimeout(ctx, sendTimeout)
	defer cancel()
	vips, route, d := f.in(groups), f.router(), f.Daemon
	known, now := maps.Clone(h.sent), make(map[connection]string) // roles may change meanwhile, and sent with them
	var list []ipvs.Synced
	var err error
	h.o.Loop.Await(ctx, func() {
		err = recent(ctx, h.o.Kernel, func(x *ipvs.Connection) {
			r, ok := route(conntable.Entry{Protocol: x.Protocol, Client: x.Client, Virtual: x.Virtual, Destination: x.Destination})
			k := connection{x.Protocol, x.Client, x.Virtual}
			if x.Protocol == ipvs.TCP && conntable.WithItself(x.Client.Addr(), x.Virtual.Addr(), x.Destination.Addr()) {
				x.State, x.Expires = "CLOSE", 0 // the kernel there determines the timeout
			}
			if !ok || !shouldSend(x) || !vips[x.Virtual.Addr()] || known[k] == x.State {
				return
			}
			now[k] = x.State
			// A handshake may never complete, such as that of a failed check. The receiver would count it as active for a minute.
			list = append(list, ipvs.Synced{Connection: *x, Forward: r.Forward, FWMark: r.FWMark, Tentative: x.State == "SYN_RECV"})
		})
		if err == nil && len(list) > 0 {
			err = h.o.Kernel.Tell(ctx, d, list, false)
		}
	})
	if err != nil {
		h.o.Log.Warn("failed to send connections to the other directors", "error", err)
		return false
	}
	maps.Copy(h.sent, now)
	if len(list) > 0 {
		h.o.Log.Debug("connections sent to the other directors", "connections", len(list))
	}
	return true
}

// sendable reports whether all connections of a table can be sent. For some, and for the assignment of persistent clients to servers, only the kernel can do that.
func sendable(t plan.State) bool {
	return !slices.ContainsFunc(t.Services, func(s plan.Service) bool {
		return s.FWMark != 0 || s.Protocol == ipvs.SCTP || s.Flags&ipvs.Persistent != 0
	})
}

// recent calls f for connections whose last packet is within [SendSince].
func recent(ctx context.Context, k Syncer, f func(*ipvs.Connection)) error {
	var undecided []ipvs.Connection
	newest := make(map[string]time.Duration) // by state: each packet resets the expiry to the state's timeout
	err := k.Connections(ctx, func(x ipvs.Connection) error {
		if x.State == "SYN_RECV" && x.Expires > opening {
			return nil // adopted, and without packets since
		}
		newest[x.State] = max(newest[x.State], x.Expires)
		if x.Expires >= newest[x.State]-SendSince {
			undecided = append(undecided, x)
		}
		return nil
	})
	for i := range undecided {
		if x := &undecided[i]; x.Expires >= newest[x.State]-SendSince {
			f(x)
		}
	}
	return err
}
