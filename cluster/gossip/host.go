package gossip

import (
	"github.com/drover-lb/drover/internal/host/linkwatch"
)

// HardwareAddresses returns the MACs of this host's Ethernet interfaces. Directors announce theirs, so that an agent can find the director on its own host.
func HardwareAddresses() (out []string) {
	list, err := linkwatch.List()
	if err != nil {
		return nil
	}
	for _, i := range list {
		if mac := i.Attrs().HardwareAddr; len(mac) == 6 {
			out = append(out, mac.String())
		}
	}
	return out
}
