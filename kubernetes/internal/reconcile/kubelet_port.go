package reconcile

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/drover-lb/drover/kubernetes/internal/plan"
)

// firewallAfter is longer than a Node stays ready without its kubelet. A port that is closed for longer is therefore behind a firewall.
const firewallAfter = 2 * time.Minute

// kubeletProbe finds out whether the directors can check the nodes at the port of the kubelet.
type kubeletProbe struct {
	result  plan.PortState
	targets []netip.AddrPort
	at      time.Time
	failing map[netip.AddrPort]time.Time // since when
}

// state returns a recent result. It is unknown while only some ready nodes fail, because they may be rebooting.
func (p *kubeletProbe) state(ctx context.Context, connect func(context.Context, netip.AddrPort) error, in *plan.Input,
	now time.Time) plan.PortState {
	var targets []netip.AddrPort
	for i := range in.Nodes {
		if a := in.Nodes[i].ReadyAddress(in.Networks); a.IsValid() && len(targets) < maxProbedNodes {
			targets = append(targets, netip.AddrPortFrom(a, plan.KubeletPort))
		}
	}
	// An open port responds at once, so each pass verifies it before it gives the check to a new Service.
	if p.result != plan.PortOpen && now.Sub(p.at) < maxInterval-pollInterval && slices.Equal(targets, p.targets) {
		return p.result
	}
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	errs := make([]error, len(targets))
	var probes sync.WaitGroup
	for i, target := range targets {
		probes.Go(func() { errs[i] = connect(ctx, target) })
	}
	probes.Wait()
	failing, blocked := make(map[netip.AddrPort]time.Time), false
	for i, target := range targets {
		if errs[i] != nil {
			failing[target] = cmp.Or(p.failing[target], now)
			blocked = blocked || now.Sub(failing[target]) >= firewallAfter
		}
	}
	*p = kubeletProbe{plan.PortUnknown, targets, now, failing}
	switch {
	case blocked || len(failing) == len(targets):
		p.result = plan.PortClosed
	case len(failing) == 0:
		p.result = plan.PortOpen
	}
	return p.result
}
