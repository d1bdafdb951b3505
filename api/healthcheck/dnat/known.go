package dnat

import "net/netip"

// Known is like [NAT.Through], but never blocks: ok is false unless an earlier call has prepared the path.
func (n *NAT) Known(vip, server netip.Addr) (mark uint32, ok bool) {
	if !n.mu.TryLock() { // filters may be being installed
		return 0, false
	}
	defer n.mu.Unlock()
	_, routed := n.routes[server]
	mark, ok = n.marks[vip]
	return mark, ok && routed && !n.closed
}
