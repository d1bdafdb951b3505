package uml

import (
	"fmt"
	"strings"

	"github.com/vishvananda/netlink"
)

// deviceWords returns the words of the kernel command line that create the optional devices of a guest.
func deviceWords(o *Options) (words []string, err error) {
	if o.Line != nil {
		words = append(words, "ssl0=fd:3")
	}
	if o.Tap == "" {
		return words, nil
	}
	if strings.ContainsAny(o.Tap, `,="`) {
		return nil, fmt.Errorf("the name of the tap device, %q, must not contain commas, equals signs or quotes", o.Tap)
	}
	// The kernel would create a missing device, which is connected to nothing, and boots even if it cannot open one.
	link, err := netlink.LinkByName(o.Tap)
	if err != nil {
		return nil, fmt.Errorf("failed to find the tap device %q: %w; create it with: ip tuntap add %s mode tap", o.Tap, err, o.Tap)
	}
	if tap, ok := link.(*netlink.Tuntap); !ok || tap.Mode != netlink.TUNTAP_MODE_TAP {
		return nil, fmt.Errorf("%q is not a tap device; create one with: ip tuntap add NAME mode tap", o.Tap)
	}
	return append(words, "vec0:transport=tap,ifname="+o.Tap), nil
}
