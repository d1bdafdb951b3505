package doctor

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"

	"github.com/drover-lb/drover/internal/host/hostaddr"
	"github.com/drover-lb/drover/internal/host/pathmtu"
)

// ping finds the largest packet that reaches a host without fragmentation, up to the MTU of the interface, and to limit unless it is 0.
func (f *Facts) ping(ctx context.Context, to netip.Addr, limit int) (*Ping, error) {
	hop, err := hostaddr.NextHop(nil, to, netip.Addr{})
	if err != nil {
		return nil, nil // another check reports it
	}
	var l *Link
	for i := range f.Links {
		if f.Links[i].Index == hop.Link {
			l = &f.Links[i]
		}
	}
	if l == nil {
		return nil, nil
	}
	p := &Ping{Sent: min(l.MTU, cmp.Or(limit, l.MTU)), Link: l.Name}
	p.Largest, err = pathmtu.Measure(ctx, to, p.Sent)
	if err != nil {
		return nil, fmt.Errorf("failed to ping %s: %w", to, err)
	}
	p.Answered = p.Largest > 0
	return p, nil
}
