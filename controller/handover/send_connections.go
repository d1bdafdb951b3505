package handover

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/drover-lb/drover/controller/plan"
	"github.com/drover-lb/drover/internal/controller/conntable"
	"github.com/drover-lb/drover/ipvs"
)

const (
	// sendTimeout limits the time to read the list of connections, and SendMost their number: the kernel's time grows with its square, to
	// about a second at this limit.
	sendTimeout = 2 * time.Second
	SendMost    = conntable.MaxListed
	// SendSince is how long the kernel holds back the newest connection: IPVS_SYNC_FLUSH_TIME, and up to
	// IPVS_SYNC_CHECK_PERIOD more. It has sent older ones.
	SendSince = 3 * time.Second
	// sendClosed is how long after its last packet a connection that its client has closed is still sent. Most of these have ended
	// but stay in the table for two minutes, where they are the large majority. The kernel sends the others with their next packets.
	sendClosed = 10 * time.Second
	// opening is how long the kernel keeps a connection that is being opened.
	opening = time.Minute
)

// shouldSend reports whether a connection is sent to other directors. That is the case if it may have further packets. With newest, it is
// also the case if the connection has ended: the kernel may not have sent that yet, and the other directors would consider it open for
// another 15 minutes. The kernel's daemons do not send connections that are being opened (ip_vs_sync_conn_needed() in
// net/netfilter/ipvs/ip_vs_sync.c).
func shouldSend(x *ipvs.Connection, newest bool) bool {
	switch x.Protocol {
	case ipvs.TCP:
		switch x.State {
		case "SYN_RECV", "ESTABLISHED", "FIN_WAIT", "CLOSE_WAIT":
			return true
		case "TIME_WAIT", "CLOSE":
			return newest
		}
	case ipvs.UDP:
		return x.Client.Port() != 0 // 0: a persistence template
	}
	return false
}

// Introduce sends all connections to the VIPs of this director to one that has just joined. The kernel would only send each with its next
// packet, after sync_refresh_period at the earliest, and idle ones never.
func (h *Handover) Introduce(ctx context.Context) {
	if f := h.o.Loop.Facts(); len(f.Active) > 0 {
		h.send(ctx, 0, f.Active, nil)
	}
}

// send sends connections to the VIPs of groups to the other directors, and reports whether that has worked. If since is 0, it
// sends all open connections, otherwise those with a packet within since whose state differs from sent, which it updates. Connections
// from a host to itself are sent as closed.
func (h *Handover) send(ctx context.Context, since time.Duration, groups []string, sent map[connection]string) (ok bool) {
	if !h.o.Sync {
		return false
	}
	f := h.o.Loop.Facts()
	if f.Connections > SendMost {
		h.o.Log.Info("too many connections to send to another director at once; the kernel sends each with its next packet", "connections", f.Connections, "at_most", SendMost)
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, sendTimeout)
	defer cancel()
	vips, route, d := f.in(groups), f.router(), f.Daemon
	known, now := maps.Clone(sent), make(map[connection]string) // roles may change meanwhile, and sent with them
	var list []ipvs.Synced
	var err error
	h.o.Loop.Await(ctx, func() {
		err = recent(ctx, h.o.Kernel, within(since), func(x *ipvs.Connection) {
			r, ok := route(&conntable.Entry{Protocol: x.Protocol, Client: x.Client, Virtual: x.Virtual, Destination: x.Destination})
			k := connection{x.Protocol, x.Client, x.Virtual}
			if x.Protocol == ipvs.TCP && conntable.WithItself(x.Client.Addr(), x.Virtual.Addr(), x.Destination.Addr()) {
				x.State, x.Expires = "CLOSE", 0 // the kernel there determines the timeout
			}
			if !ok || !shouldSend(x, since > 0) || !vips[x.Virtual.Addr()] || known[k] == x.State {
				return
			}
			if sent != nil {
				now[k] = x.State
			}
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
	if sent != nil {
		maps.Copy(sent, now)
	}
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

// within returns how recent the last packet of a connection must be for it to be sent, by state; 0: any age.
func within(since time.Duration) func(state string) time.Duration {
	return func(state string) time.Duration {
		if since == 0 && state == "FIN_WAIT" {
			return sendClosed
		}
		return since
	}
}

// recent calls f for connections whose last packet is within the limit for their state; 0: no limit.
func recent(ctx context.Context, k Syncer, within func(state string) time.Duration, f func(*ipvs.Connection)) error {
	var undecided []ipvs.Connection
	newest := make(map[string]time.Duration) // by state: each packet resets the expiry to the state's timeout
	err := k.Connections(ctx, func(x ipvs.Connection) error {
		if d := within(x.State); d == 0 {
			f(&x)
		} else if x.State == "SYN_RECV" && x.Expires > opening {
			return nil // adopted, and without packets since
		} else if newest[x.State] = max(newest[x.State], x.Expires); x.Expires >= newest[x.State]-d {
			undecided = append(undecided, x)
		}
		return nil
	})
	for i := range undecided {
		if x := &undecided[i]; x.Expires >= newest[x.State]-within(x.State) {
			f(x)
		}
	}
	return err
}
