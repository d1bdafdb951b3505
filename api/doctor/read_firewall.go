package doctor

import (
	"context"
	"net/netip"

	"github.com/drover-lb/drover/internal/host/firewall"
)

// readFirewall reads the rules; see [firewall.Ruleset] for traced.
func readFirewall(traced []netip.Addr) func(context.Context) (func(*Facts), error) {
	return func(ctx context.Context) (func(*Facts), error) {
		s := firewall.Ruleset{Traced: traced}
		err := s.List(ctx)
		if traced == nil {
			s.QuoteMeters(ctx)
		}
		return func(f *Facts) { f.Firewall, f.FirewallUnknown, f.firewallSize = s.Chains, err != nil, s.Size }, err
	}
}
