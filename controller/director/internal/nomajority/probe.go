package nomajority

import (
	"context"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/drover-lb/drover/arp"
)

// probeLinks is the [Prober] that sends ARP requests and neighbour solicitations.
func probeLinks(ctx context.Context, claims []arp.Claim, window time.Duration) (*arp.Claim, error) {
	type socket struct {
		iface string
		is4   bool
	}
	addresses := make(map[socket][]netip.Addr)
	for _, c := range claims {
		s := socket{c.Interface, c.Addr.Is4()}
		addresses[s] = append(addresses[s], c.Addr)
	}
	var used atomic.Pointer[arp.Claim]
	var all errgroup.Group
	for s, list := range addresses {
		for chunk := range slices.Chunk(list, arp.MaxResponders) {
			all.Go(func() error {
				answered, err := arp.Responders(ctx, s.iface, chunk, window)
				if len(answered) > 0 {
					used.Store(&arp.Claim{Interface: s.iface, Addr: answered[0]})
				}
				return err
			})
		}
	}
	err := all.Wait()
	return used.Load(), err
}
