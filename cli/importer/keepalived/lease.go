package keepalived

import "time"

// The limits of cluster: lease.
const minLease, maxLease = 100 * time.Millisecond, time.Minute

// leaseSetting returns the line for cluster: lease, unless the default applies. VRRP fails over after three missing adverts.
func (c *converter) leaseSetting() []string {
	const adverts = 3
	var longest time.Duration
	leases := make(map[*Node]time.Duration)
	for _, v := range c.instances {
		n := v.node.get("advert_int")
		leases[n] = adverts * n.advertInterval()
		longest = max(longest, leases[n])
	}
	lease := min(max(longest, minLease), maxLease)
	for n, wanted := range leases {
		if n != nil && wanted != lease {
			n.approximate("the lease is %s instead of %s: all groups share one, between %s and %s", lease, wanted, minLease, maxLease)
		}
	}
	if lease == adverts*time.Second {
		return nil
	}
	return []string{"  lease: " + lease.String() + " # three times advert_int; the same on all voters"}
}

// advertInterval reads advert_int. Like keepalived, it replaces a missing or invalid value by the default.
func (n *Node) advertInterval() time.Duration {
	if n == nil {
		return time.Second
	}
	d, err := time.ParseDuration(n.arg(0) + "s")
	if err != nil || d <= 0 || d > 255*time.Second {
		n.approximate("%q is not a time of up to 255 seconds; assuming 1", n.arg(0))
		return time.Second
	}
	return d.Round(time.Millisecond)
}
