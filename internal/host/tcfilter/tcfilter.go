// Package tcfilter writes Drover's BPF filters, attaches them to interfaces, and verifies that they run.
//
// A filter runs before the programs of other applications, and passes on every packet that it does not drop or forward. It is attached
// with tcx where the kernel has it (Linux 6.6), otherwise as a tc filter with the first priority. Both outlive the process. Whenever the
// programs of the interface change, the filter is moved to the front if necessary, and must receive a test packet.
//
// A new instance is attached before the old one is removed, so a change, a restart or an upgrade leaves no gap. Both may see a packet.
package tcfilter

import (
	"errors"
	"fmt"

	"golang.org/x/sys/unix"
)

// Filter identifies the filters of one purpose and direction, also for other processes and versions.
type Filter struct {
	Name   string // at most 15 characters, starting with drover_
	Handle uint32 // identifies a tc filter among others with the same priority
	Egress bool
}

// The filters of directors and agents.
var (
	FenceIngress  = Filter{Name: "drover_fence", Handle: 0xd0fe}
	FenceEgress   = Filter{Name: "drover_fence", Handle: 0xd0fe, Egress: true}
	ChecksIngress = Filter{Name: "drover_checks", Handle: 0xd0c4}
	ChecksEgress  = Filter{Name: "drover_checks", Handle: 0xd0c4, Egress: true}
	Ports         = Filter{Name: "drover_ports", Handle: 0xd0a7}
	OwnSources    = Filter{Name: "drover_sources", Handle: 0xd05a}
	Clients       = Filter{Name: "drover_admit", Handle: 0xd0ac}
	ClosedPorts   = Filter{Name: "drover_closed", Handle: 0xd0c1}
	Flood         = Filter{Name: "drover_flood", Handle: 0xd0f1}
	TunnelVIPs    = Filter{Name: "drover_vips", Handle: 0xd0ad}
	TunnelMSS     = Filter{Name: "drover_mss", Handle: 0xd055, Egress: true}

	ShortcutIngress = Filter{Name: "drover_shortcut", Handle: 0xd05c}
	ShortcutEgress  = Filter{Name: "drover_shortcut", Handle: 0xd05c, Egress: true}

	Handshakes = Filter{Name: "drover_clients"} // an [Observer]

	ForwardIngress   = Filter{Name: "drover_forward", Handle: 0xd0d1}
	ForwardEgress    = Filter{Name: "drover_forward", Handle: 0xd0d1, Egress: true}
	TranslateIngress = Filter{Name: "drover_splice", Handle: 0xd0d2}
	TranslateEgress  = Filter{Name: "drover_splice", Handle: 0xd0d2, Egress: true}
)

// Remove removes the filters from all interfaces in the network namespace of the calling thread, whichever process has attached them, and
// returns the interfaces that had one. It needs only CAP_NET_ADMIN. An empty clsact discipline stays, as other programs may rely on it.
func Remove(filters ...Filter) (interfaces []string, err error) {
	h, err := Open()
	if err != nil {
		return nil, err
	}
	defer h.Close()
	var errs []error
	for _, l := range h.Links {
		found := false
		for _, f := range filters {
			k, err := f.hook(h, l)
			if err == nil {
				var removed bool
				removed, err = k.prune(0, 0)
				found = found || removed
			}
			if err != nil && !errors.Is(err, unix.ENODEV) {
				errs = append(errs, fmt.Errorf("failed to remove the filter %s from interface %s: %w", f.Name, l.Attrs().Name, err))
			}
		}
		if found {
			interfaces = append(interfaces, l.Attrs().Name)
		}
	}
	return interfaces, errors.Join(errs...)
}
