package configcheck

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/arp"
	"github.com/drover-lb/drover/internal/conf"
	"github.com/drover-lb/drover/internal/host/hostaddr"
	"github.com/drover-lb/drover/internal/textfile"
)

const (
	// probeWindow is how long hosts have to respond for an address. If one does, the address is probed again: another director, or the agent of a real server,
	// may be about to release it.
	probeWindow = 300 * time.Millisecond
	probePause  = 700 * time.Millisecond
	// maxProbes limits the number of addresses that are probed for a change, and parallelProbes how many at a time.
	maxProbes      = 512
	parallelProbes = 64
)

// AddressesInUse implements [director.InUse]. It knows the default gateways of this host, and probes the other addresses on their networks.
func AddressesInUse(ctx context.Context, claims []arp.Claim) map[netip.Addr]string {
	out := make(map[netip.Addr]string)
	var probes []arp.Claim
	gateways := defaultGateways(slices.ContainsFunc(claims, func(c arp.Claim) bool { return c.Addr.Is6() }))
	for _, c := range claims {
		if gateways[c.Addr] {
			out[c.Addr] = "the default gateway of this host"
		} else if len(probes) < maxProbes {
			probes = append(probes, c)
		}
	}
	if probes = probe(ctx, probes, nil); len(probes) == 0 {
		return out
	}
	select {
	case <-ctx.Done():
	case <-time.After(probePause):
		probe(ctx, probes, out)
	}
	return out
}

// Answered returns the claims for which another host responds to one brief probe. Those beyond [maxProbes] count as answered.
func Answered(ctx context.Context, claims []arp.Claim) []arp.Claim {
	n := min(len(claims), maxProbes)
	return append(probe(ctx, claims[:n], nil), claims[n:]...)
}

// RejectUsedAddresses returns an error for a file with a new VIP that another host uses. old is the file in force.
func RejectUsedAddresses(ctx context.Context, old, next *spec.File, path string) error {
	known := make(map[netip.Addr]bool, len(old.Spec.VIPs))
	for i := range old.Spec.VIPs {
		known[old.Spec.VIPs[i].Prefix.Addr()] = true
	}
	claims := slices.DeleteFunc(Claims(next), func(c arp.Claim) bool { return known[c.Addr] })
	if len(claims) == 0 {
		return nil
	}
	used := AddressesInUse(ctx, claims)
	for _, c := range claims {
		if who := used[c.Addr]; who != "" {
			text, err := textfile.ReadFile(path, conf.MaxFileSize)
			if err != nil {
				return err
			}
			return spec.VIPError(path, text, c.Addr, fmt.Sprintf("%s is %s: must be an address that no host uses", c.Addr, who))
		}
	}
	return nil
}

// Claims returns the VIPs for which a director responds to ARP requests.
func Claims(f *spec.File) (out []arp.Claim) {
	for i := range f.Spec.VIPs {
		if v := &f.Spec.VIPs[i]; !v.IsAnycast() {
			out = append(out, arp.Claim{Interface: cmp.Or(v.Interface, f.Director.Interface), Addr: v.Prefix.Addr()})
		}
	}
	return out
}

// probe returns the claims whose addresses another host uses, and describes those hosts in who unless it is nil. Interfaces
// without Ethernet are skipped. Without permission to send ARP requests, all are.
func probe(ctx context.Context, claims []arp.Claim, who map[netip.Addr]string) (out []arp.Claim) {
	var mu sync.Mutex // guards out and who
	var group errgroup.Group
	group.SetLimit(parallelProbes)
	for _, c := range claims {
		group.Go(func() error {
			res, err := arp.Prober{Interval: probeWindow / 3}.Probe(ctx, c.Interface, c.Addr, probeWindow)
			if err != nil || len(res.Answers) == 0 {
				return nil
			}
			mu.Lock()
			defer mu.Unlock()
			out = append(out, c)
			if who != nil {
				who[c.Addr] = fmt.Sprintf("in use by the host with MAC address %s on %s", res.Answers[0].MAC, c.Interface)
			}
			return nil
		})
	}
	_ = group.Wait()
	return out
}

// defaultGateways returns the default gateways of this host; none if the routes cannot be listed.
func defaultGateways(withIPv6 bool) map[netip.Addr]bool {
	hops, _ := hostaddr.DefaultHops(unix.AF_INET)
	if withIPv6 {
		more, _ := hostaddr.DefaultHops(unix.AF_INET6)
		hops = append(hops, more...)
	}
	out := make(map[netip.Addr]bool)
	for _, hop := range hops {
		out[hop.Gateway] = hop.Gateway.IsValid()
	}
	return out
}
