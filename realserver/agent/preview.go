package agent

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"

	"github.com/drover-lb/drover/cluster/gossip"
)

// servePreview reports to a director whether this host could add the VIPs of a specification. It changes nothing.
func (m *member) servePreview(_ context.Context, from string, q gossip.Preview) (gossip.Previewed, error) {
	if !m.isDirector(from) {
		return gossip.Previewed{}, errors.New("only directors may request a preview")
	}
	c := m.config.Load()
	out := gossip.Previewed{Follows: c.Learn}
	if err := checkVIPs(q.Next.VIPs, c.Device); err != nil && c.Learn {
		out.Error, out.RejectsPresent = err.Error(), checkVIPs(q.Present.VIPs, c.Device) != nil
	}
	return out, nil
}

// checkVIPs returns why a device of this host cannot have VIPs.
func checkVIPs(vips []netip.Addr, device string) error {
	if err := gossip.CheckAgentVIPs(vips); err != nil {
		return fmt.Errorf("its pools are too large: %w", err)
	}
	i := slices.IndexFunc(vips, netip.Addr.Is6)
	if i < 0 {
		return nil
	}
	for _, name := range []string{device, "default"} { // the agent may not have created its device yet
		if b, err := os.ReadFile("/proc/sys/net/ipv6/conf/" + name + "/disable_ipv6"); err == nil {
			if strings.TrimSpace(string(b)) == "0" {
				return nil
			}
			return fmt.Errorf("cannot add %s: IPv6 is disabled; set net.ipv6.conf.%s.disable_ipv6 to 0", vips[i], name)
		}
	}
	return fmt.Errorf("cannot add %s: the kernel has no IPv6", vips[i])
}
