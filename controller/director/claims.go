package director

import (
	"net/netip"
	"time"
)

// ForeignClaim is another host's claim to a VIP that this director has leased.
type ForeignClaim struct {
	VIP  netip.Addr
	By   string // describes the host
	Last time.Time
	// Director is the name of that host, if it is another director in mode priority.
	Director string
}

// ForeignClaims returns the claims that this director has seen on the network.
func (d *Director) ForeignClaims() (out []ForeignClaim) {
	for _, x := range d.vips.watcher.Conflicts() {
		out = append(out, ForeignClaim{VIP: x.Addr, By: d.vips.owner(x.MAC.String()), Last: x.Last,
			Director: d.splitMemory.Owner(x.MAC.String())})
	}
	return out
}
