package clientwatch

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/drover-lb/drover/controller/observe/handshake"
	"github.com/drover-lb/drover/internal/conf/iprange"
	"github.com/drover-lb/drover/internal/problem"
)

// blockedNetwork returns the narrowest prefix of the failing clients if they look like a ban in this host's firewall; otherwise the zero
// value. They must lie in one public /24 or /48, IPVS must have forwarded none of their SYNs, and most clients must be served. Private
// clients are the site's own, whose loss is an outage.
func (v *votes) blockedNetwork() netip.Prefix {
	stopped := v.stage == handshake.Connect && v.missing > 0 && len(v.servers) == 0
	if !stopped || v.total || 2*len(v.voters) >= v.tried {
		return netip.Prefix{}
	}
	var common netip.Prefix
	for who := range v.voters {
		a := netip.Addr(who)
		if !common.IsValid() {
			common = netip.PrefixFrom(a, min(a.BitLen(), 64))
		}
		for common.IsValid() && !common.Contains(a) {
			common = netip.PrefixFrom(common.Addr(), common.Bits()-1).Masked()
		}
	}
	if !common.IsValid() || common.Bits() < iprange.Network(common.Addr()).Bits() || slices.ContainsFunc(iprange.NotPublic, common.Overlaps) {
		return netip.Prefix{}
	}
	return common
}

func (s *site) blockedProblem(e *endpoint, v *votes, network netip.Prefix) problem.Problem {
	return problem.NetworkBlocked.New(problem.Details{Text: fmt.Sprintf("clients in %s do not reach %s", network, e.subject()),
		Cause: fmt.Sprintf("the SYNs of %d of %d recent clients arrive at %s, but IPVS does not forward them", len(v.voters), v.tried, s.name),
		Fix:   fmt.Sprintf("if a firewall or a route there bans them, drover ban %s does so on all directors", network)})
}
