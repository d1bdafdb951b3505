package arp

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"time"

	"github.com/mdlayher/packet"

	"github.com/drover-lb/drover/arp/frame"
)

const (
	// MaxResponders is the maximum number of addresses for [Responders].
	MaxResponders = 256
	// responderRequests is the maximum number of requests per address.
	responderRequests = 4
)

// Responders returns the addresses in addrs that another host on an interface claims, in the order of the responses. It sends the requests
// of [Prober.Probe] from a single socket, up to four per address within window, and returns as soon as all addresses are claimed. The
// addresses must have the same family. If ctx ends earlier, Responders returns without an error.
func Responders(ctx context.Context, iface string, addrs []netip.Addr, window time.Duration) ([]netip.Addr, error) {
	if len(addrs) == 0 || len(addrs) > MaxResponders || window <= 0 {
		return nil, fmt.Errorf("%d addresses, window %s: must be 1 to %d, above 0", len(addrs), window, MaxResponders)
	}
	pending := make([]*Result, len(addrs))
	for i, addr := range addrs {
		switch {
		case !isHostAddr(addr):
			return nil, errNoHostAddr(addr)
		case addr.Is4() != addrs[0].Is4():
			return nil, fmt.Errorf("%s and %s must have the same address family", addrs[0], addr)
		}
		pending[i] = &Result{Interface: iface, Addr: addr}
	}
	conn, mac, err := listenForClaims(iface, pending...)
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.Close() }()
	start := time.Now()
	stop := context.AfterFunc(ctx, func() { _ = conn.SetReadDeadline(start) })
	defer stop()

	q := query{conn: conn, mac: mac, pending: pending}
	for round := 1; round <= responderRequests && len(q.pending) > 0 && ctx.Err() == nil; round++ {
		if err := q.round(ctx, start.Add(window*time.Duration(round)/responderRequests)); err != nil {
			return q.claimed, err
		}
	}
	return q.claimed, nil
}

// query is the state of [Responders].
type query struct {
	conn    *packet.Conn
	mac     frame.MAC // of the interface
	pending []*Result
	claimed []netip.Addr
}

// round sends a request for each pending address, and reads responses until none is pending, or until the deadline.
func (q *query) round(ctx context.Context, deadline time.Time) error {
	for _, r := range q.pending {
		if err := r.ask(q.conn, q.mac); err != nil {
			return err
		}
	}
	if err := q.conn.SetReadDeadline(deadline); err != nil {
		return err
	}
	buf := make([]byte, 2048)
	for len(q.pending) > 0 && ctx.Err() == nil { // the end of ctx may have set its deadline before this one
		n, _, err := q.conn.ReadFrom(buf)
		if errors.Is(err, os.ErrDeadlineExceeded) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("failed to listen on %s: %w", q.pending[0].Interface, err)
		}
		c, ok := frame.ParseClaim(buf[:n])
		if i := slices.IndexFunc(q.pending, func(r *Result) bool { return r.Addr == c.Addr }); ok && i >= 0 && c.MAC != q.mac {
			q.pending, q.claimed = slices.Delete(q.pending, i, i+1), append(q.claimed, c.Addr)
		}
	}
	return nil
}
