package plan

import (
	"cmp"
	"slices"
)

const (
	// maxContent leaves a margin to the director's limit of 8 MiB, above which it would reject the changes of all Services.
	maxContent = 7 << 20
	// maxServiceSize is the length of a service in the content without its real servers, including its VIP.
	maxServiceSize = 600
)

// limitSize stops serving the largest Services until the content fits. They keep the addresses in their statuses, and get no new ones.
func limitSize(claims []*claim, servers map[Family][]realServer) {
	perPort := map[Family]int{IPv4: maxServiceSize + len(marshal(servers[IPv4])), IPv6: maxServiceSize + len(marshal(servers[IPv6]))}
	size := func(c *claim) (n int) {
		for _, a := range c.served {
			n += len(c.Ports) * perPort[familyOf(a)]
		}
		return n
	}
	total := 0
	for _, c := range slices.SortedStableFunc(slices.Values(claims), func(a, b *claim) int { return cmp.Compare(size(a), size(b)) }) {
		if total += size(c); total > maxContent {
			c.served, c.assigned = nil, c.recorded
			c.warn("it is not served, because the source would exceed %d MiB: use fewer ports, or fewer nodes with node_selector", maxContent>>20)
		}
	}
}
